import { constants } from "node:fs";
import { promisify } from "node:util";
import { expect } from "chai";
import { runAlone } from "../alone.js";
import { open, rename, writeFile } from "../modules/fs-promises.js";
import * as fs from "../modules/fs.js";
import { contentsOf } from "../modules/descriptors.js";
import { Level } from "../modules/level.js";
import type { Disk } from "./disk.js";
import type { LevelRecords } from "./level-records.js";

/** The seeds are fixed, because the tests demand that every permitted result occurs. */
const SEEDS = 150;
const SECTOR_BYTES = 512;

/** Runs `act` and then cuts the power, once for each seed. Returns the different things that `look` has seen. */
async function resultsOf(act: () => Promise<unknown>, look: (disk: Disk) => string): Promise<string[]> {
  const seen = new Set<string>();
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const machine = await runAlone(seed, (own) => act().then(() => own));
    machine.losePower();
    seen.add(look(machine.disk));
  }
  return [...seen];
}

/** Returns one letter for each sector of the file, or "?" for a sector that mixes two writes. */
const sectorsOf =
  (path: string) =>
  (disk: Disk): string => {
    const inode = disk.find(path);
    if (inode === undefined) return "missing";
    const text = String(contentsOf(inode, "latin1"));
    return text.replaceAll(/.{1,512}/gs, (sector) => (/^(.)\1{511}$/s.test(sector) ? sector.charAt(0) : "?"));
  };

const sectors = (letters: string): Buffer =>
  Buffer.from(letters.replaceAll(/./g, (one) => one.repeat(SECTOR_BYTES)));
const writev = promisify(fs.writev);

async function sync(path: string): Promise<void> {
  await (await open(path, "r")).sync();
}

/** Creates a durable file with the sectors "aa", and returns a descriptor of it. */
async function durableFile(flags = 0): Promise<number> {
  await writeFile("/file", sectors("aa"));
  await sync("/file");
  await sync("/");
  return promisify(fs.open)("/file", constants.O_RDWR | flags, 0);
}

describe("A simulated power loss", () => {
  it("keeps a file that was synced along with its directory", async () => {
    expect(await resultsOf(durableFile, sectorsOf("/file"))).to.have.members(["aa"]);
  });

  it("may take a synced file whose directory was not synced", async () => {
    const act = (): Promise<void> => writeFile("/file", sectors("aa")).then(() => sync("/file"));
    expect(await resultsOf(act, sectorsOf("/file"))).to.have.members(["aa", "missing"]);
  });

  it("keeps any subset of the sectors that were not synced, and tears none", async () => {
    const act = async (): Promise<number> => writev(await durableFile(), [sectors("bb")], 0);
    expect(await resultsOf(act, sectorsOf("/file"))).to.have.members(["aa", "ab", "ba", "bb"]);
  });

  it("keeps a finished write with O_DSYNC", async () => {
    const act = async (): Promise<number> => writev(await durableFile(constants.O_DSYNC), [sectors("bb")], 0);
    expect(await resultsOf(act, sectorsOf("/file"))).to.have.members(["bb"]);
  });

  it("may take a write that began during the last sync", async () => {
    const act = async (): Promise<unknown> => {
      const fd = await durableFile();
      await writev(fd, [sectors("b")], 0);
      return Promise.all([promisify(fs.fsync)(fd), writev(fd, [sectors("c")], SECTOR_BYTES)]);
    };
    expect(await resultsOf(act, sectorsOf("/file"))).to.have.members(["ba", "bc"]);
  });

  it("leaves the old or the new file after a rename, and the new one once the directory is synced", async () => {
    const replace = async (): Promise<void> => {
      await durableFile();
      await writeFile("/next", sectors("bb"));
      await sync("/next");
      await rename("/next", "/file");
    };
    expect(await resultsOf(replace, sectorsOf("/file"))).to.have.members(["aa", "bb"]);
    expect(await resultsOf(() => replace().then(() => sync("/")), sectorsOf("/file"))).to.have.members([
      "bb",
    ]);
  });

  it("keeps LevelDB's synced batches, and takes the others whole, even those before a synced one (S1)", async () => {
    const act = async (): Promise<void> => {
      const level = new Level("/level", { createIfMissing: true });
      await level.open();
      await sync("/");
      for (const keys of ["ab", "cd", "ef"]) {
        const batch = level.batch() as {
          put(key: Buffer, value: Buffer): void;
          write(options: object): Promise<void>;
        };
        for (const key of keys) batch.put(Buffer.from(key), Buffer.from(key));
        await batch.write({ sync: keys === "cd" });
      }
    };
    const keysOf = (disk: Disk): string =>
      (disk.directory("/level").attachment as LevelRecords).records.map(([key]) => key).join("");
    expect(await resultsOf(act, keysOf)).to.have.members(["abcd", "abcdef", "cd", "cdef"]);
  });
});
