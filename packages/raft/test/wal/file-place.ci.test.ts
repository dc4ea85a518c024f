import { copyFileSync, cpSync, linkSync, mkdirSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory, until } from "@raftkv/kit";
import { expect } from "chai";
import { LogWriter, groupId, term } from "raft-ts";

const SEGMENT = "0000000000000001.wal";

describe("a log whose files are handled while it is open (W16)", () => {
  let root: string;
  let log: LogWriter;
  let failure: Error | null;
  const at = (...names: string[]): string => join(root, ...names);

  beforeEach(() => {
    root = temporaryDirectory();
    failure = null;
    mkdirSync(at("wal"));
    symlinkSync(at("wal"), at("link"));
    symlinkSync("link", at("outer"));
  });
  afterEach(() => log.close().finally(() => rmSync(root, { recursive: true })));

  async function open(name: string): Promise<void> {
    log = await LogWriter.open({
      dir: at(name),
      enableMemtable: true,
      segmentBytes: 16_384,
      onEvent: (event) => void (event.kind === "poisoned" && (failure = event.error)),
    });
  }

  function write(): Promise<Error | null> {
    const hardState = { currentTerm: term(1), votedFor: null };
    const seq = log.append({ group: groupId(1), hardState, base: null, entries: [] });
    return new Promise((resolve) => log.durability.wait(seq, resolve));
  }

  function replace(duplicate: (from: string, to: string) => void): void {
    duplicate(at("wal", SEGMENT), at("other"));
    rmSync(at("wal", SEGMENT));
    renameSync(at("other"), at("wal", SEGMENT));
  }

  const HARMFUL = {
    "its file is deleted": () => rmSync(at("wal", SEGMENT)),
    "its file is replaced by a copy": () => replace(copyFileSync),
    "its directory is renamed": () => renameSync(at("wal"), at("moved")),
    "the link to its directory leads to a copy"() {
      cpSync(at("wal"), at("copy"), { recursive: true });
      rmSync(at("link"));
      symlinkSync(at("copy"), at("link"));
    },
    "the inner one of two links leads to a copy"() {
      cpSync(at("wal"), at("copy"), { recursive: true });
      symlinkSync("copy", at("new"));
      renameSync(at("new"), at("link"));
    },
  };
  for (const [what, act] of Object.entries(HARMFUL))
    it(`acknowledges nothing once ${what}`, async () => {
      await open(what.includes("links") ? "outer" : what.includes("link") ? "link" : "wal");
      expect(await write()).to.equal(null);
      act();
      expect(await write()).to.include({ code: "WAL_POISONED" });
      expect(failure?.message).to.include(SEGMENT);
    });

  it("acknowledges nothing once a link before a `..` leads to a copy", async () => {
    for (const volume of ["a", "b"]) mkdirSync(at(volume, "release"), { recursive: true });
    mkdirSync(at("a", "data"));
    symlinkSync("a/release", at("current"));
    symlinkSync("current/../data", at("data"));
    await open("data");
    expect(await write()).to.equal(null);
    cpSync(at("a", "data"), at("b", "data"), { recursive: true });
    rmSync(at("current"));
    symlinkSync("b/release", at("current"));
    expect(await write()).to.include({ code: "WAL_POISONED" });
  });

  const HARMLESS = {
    "a backup has made a hard link": () => linkSync(at("wal", SEGMENT), at("backup")),
    "its file is replaced by a hard link to itself": () => replace(linkSync),
    "its directory is renamed, and a link takes its place"() {
      renameSync(at("wal"), at("moved"));
      symlinkSync(at("moved"), at("wal"));
    },
  };
  for (const [what, act] of Object.entries(HARMLESS))
    it(`goes on after ${what}`, async () => {
      await open("wal");
      act();
      expect([await write(), await write()]).to.deep.equal([null, null]);
    });

  it("notices without a write", async () => {
    await open("wal");
    rmSync(at("wal", SEGMENT));
    expect(await until<Error>("the log fails", () => failure)).to.include({ code: "WAL_POISONED" });
  });
});
