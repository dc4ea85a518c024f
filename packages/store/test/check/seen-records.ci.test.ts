import { readdir } from "node:fs/promises";
import { expect } from "chai";
import { failure } from "@raftkv/kit";
import { SeenRecords } from "../../dist/check/seen-records.js";
import { SpillFile } from "../../dist/check/spill-file.js";
import { nodeFileSystem } from "../../dist/disk/file-system.js";
import type { FileSystem } from "../../dist/disk/file-system.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";

/** More (number, key) pairs than `SeenRecords` keeps in memory, so that it spills the rest to a temporary file. */
const PAIRS = 650_000;
const KEY = Buffer.alloc(4);

function keyOf(number: number): Buffer {
  KEY.writeUInt32LE(number);
  return KEY;
}

/** A disk with plenty of room, which counts what is written and fails from the write number `failsAt` on. */
function diskThat({ failsAt = Infinity, freeBytes = 2 ** 40 }): FileSystem & { written: number[] } {
  const written: number[] = [];
  return {
    ...nodeFileSystem,
    written,
    freeBytes: () => Promise.resolve(freeBytes),
    async createFile(path) {
      const file = await nodeFileSystem.createFile(path);
      const write = (bytes: Buffer): Promise<void> =>
        written.push(bytes.length) > failsAt ? Promise.reject(new Error("ENOSPC")) : file.write(bytes);
      return { write, sync: () => file.sync(), close: () => file.close() };
    },
  };
}

/** Adds every pair but `lost`, asks for all of them, and returns the first that is missing. */
async function audited(
  fileSystem: FileSystem,
  lost: number | null,
  onStep = (): unknown => 0,
): Promise<number | null> {
  const directory = await makeDirectory();
  const file = new SpillFile(fileSystem, directory);
  const seen = new SeenRecords(file);
  try {
    for (let number = 1; number <= PAIRS; number++) {
      if (number !== lost) seen.add(number, keyOf(number));
      if (seen.isFull) await seen.spill();
    }
    for (let number = PAIRS; number >= 1; number--) {
      if (!seen.mayHave(number, keyOf(number))) return number;
      if (seen.isFull) await seen.spill();
    }
    expect(await readdir(directory)).to.deep.equal([]);
    for await (const _ of seen.compare()) onStep();
    return seen.missing;
  } finally {
    await file.close();
  }
}

describe("SeenRecords", () => {
  after(removeDirectories);

  it("S13, S15: spills to an unlinked file, and finds a missing pair, whether early or late", async () => {
    for (const lost of [null, 7, PAIRS - 7]) {
      const disk = diskThat({});
      expect(await audited(disk, lost)).to.equal(lost);
      expect(disk.written.length).to.be.above(3);
    }
  });

  it("S13: compare yields between steps, so that a snapshot's sender can show that it is alive", async () => {
    let steps = 0;
    await audited(diskThat({}), null, () => (steps += 1));
    expect(steps).to.be.above(3);
  });

  it("S15: defers no comparison if the disk is full from the start", async () => {
    let steps = 0;
    expect(await audited(diskThat({ freeBytes: 1_000 }), null, () => (steps += 1))).to.equal(null);
    expect(steps).to.equal(0);
  });

  it("S13: still finds a missing pair if the disk is nearly full or a write fails", async () => {
    const [full, failing] = [diskThat({ freeBytes: 1_000 }), diskThat({ failsAt: 1 })];
    expect([await audited(full, PAIRS), await audited(failing, PAIRS)]).to.deep.equal([PAIRS, PAIRS]);
    expect([full.written.length, failing.written.length]).to.deep.equal([0, 2]);
  });

  it("S14: does not report a corrupt temporary file as damage of the store", async () => {
    const openFile: FileSystem["openFile"] = async (path) => {
      const file = await nodeFileSystem.openFile(path);
      const read = (target: Buffer): Promise<void> => Promise.resolve(void target.fill(1));
      return { bytes: 0, read, readSync: () => undefined, close: () => file.close() };
    };
    const error = await failure(audited({ ...diskThat({}), openFile }, null));
    expect(error.message).to.contain("temporary file");
    expect(error).not.to.have.property("code");
  });
});
