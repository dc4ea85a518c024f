// The check of a log's place must never stop a sound log, and never wait for the disk in the event loop.
import { spawn, spawnSync } from "node:child_process";
import {
  closeSync,
  mkdirSync,
  openSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
} from "node:fs";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { atExit, byTier, skipFor, temporaryDirectory, until } from "@raftkv/kit";
import { expect } from "chai";
import { LogWriter } from "raft-ts";
import { kernelNamesOf } from "../../dist/wal/kernel-names.js";
import { GROUP, base, batch, commit, entry, hardState } from "./support.js";

const ROUNDS = byTier(6, 100);
const ENTRIES_IN_ROUND = 24;

describe("the check of a log's place (W16)", () => {
  let root: string;
  let log: LogWriter | null;
  let lastIndex: number;
  let leaveAtExit: () => void;
  const at = (...names: string[]): string => join(root, ...names);
  const unmount = (): void => void spawnSync("umount", ["-l", at("top")]);

  beforeEach(() => {
    root = temporaryDirectory({ disk: true });
    for (const name of ["lower", "upper", "work", "top", "backup"]) mkdirSync(at(name));
    [log, lastIndex, leaveAtExit] = [null, 0, atExit(unmount)];
  });
  afterEach(async () => {
    await log?.close().catch(() => undefined);
    unmount();
    leaveAtExit();
    rmSync(root, { recursive: true });
  });

  /** Runs a command in the test's folder, and returns why that failed, or null. */
  function attempt(line: string): string | null {
    const [program = "", ...args] = line.split(" ");
    const { error, status, stderr } = spawnSync(program, args, { cwd: root, encoding: "utf8" });
    return status === 0 ? null : `${line}: ${error?.message ?? stderr.trim()}`;
  }

  async function open(dir: string): Promise<LogWriter> {
    await log?.close();
    return (log = await LogWriter.open({ dir, enableMemtable: true, segmentBytes: 16_384 }));
  }

  const write = (to: LogWriter) =>
    commit(to, batch([entry((lastIndex += 1), 1, 1_500)], { hardState: hardState(1, null) }));

  /** Fills, compacts and recycles segments, and has the disk asked beside every write. */
  async function load(dir: string, between: (round: number) => void = () => undefined): Promise<void> {
    const opened = await open(dir);
    let sparesSeen = 0;
    for (let round = 0; round < ROUNDS; round += 1) {
      for (let count = 0; count < ENTRIES_IN_ROUND; count += 2) {
        const [, , failure] = await Promise.all([write(opened), write(opened), opened.verifyPlace()]);
        expect(failure).to.equal(null);
      }
      between(round);
      await opened.compact(GROUP, base(lastIndex - 1, 1), { sparesMax: 2 });
      sparesSeen += opened.spareSegments;
    }
    expect(sparesSeen, "segments were kept for recycling").to.be.above(0);
    expect((await open(dir)).recovered(GROUP)?.lastIndex).to.equal(lastIndex);
  }

  for (const [what, line] of Object.entries({
    "overlayfs, with a log from its lower layer":
      "mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work overlay top",
    "a bind mount": "mount --bind lower top",
    "a FUSE mount": "bindfs lower top",
    "a FUSE mount that caches nothing": "bindfs -o attr_timeout=0,entry_timeout=0 lower top",
  }))
    it(`never stops a busy log on ${what}`, async function () {
      await write(await open(at("lower", "wal")));
      await log?.close();
      skipFor(this, attempt(line));
      await load(at("top", "wal"));
    });

  it("never stops a busy log in a linked directory", async () => {
    symlinkSync(at("lower"), at("link"));
    await load(at("link", "wal"));
  });

  it("never stops a busy log while a backup makes and removes hard links", async () => {
    await load(at("lower"), (round) => {
      if (round % 2 === 1) for (const name of readdirSync(at("backup"))) rmSync(at("backup", name));
      // The log may be renaming a file meanwhile, which a backup then misses too.
      expect(
        spawnSync("sh", ["-c", `ln lower/*.wal backup; ls backup/*.wal`], { cwd: root }).status,
      ).to.equal(0);
    });
  });

  it("leaves the event loop running while the disk hangs", async function () {
    // A stopped FUSE daemon answers nothing, and without caches every look at a path has to ask it.
    skipFor(this, attempt("bindfs lower top"));
    unmount();
    const flags = ["-f", "-o", "attr_timeout=0,entry_timeout=0", "lower", "top"];
    const daemon = spawn("bindfs", flags, { cwd: root, stdio: "ignore" });
    await until("it is mounted", () => statSync(at("top")).dev !== statSync(root).dev);
    const opened = await open(at("top", "wal"));
    await write(opened);
    const fd = openSync(at("top", "probe"), "w");
    const names = await kernelNamesOf(fd, at("top", "probe"));

    // Another process ends the hang after a while, so that a blocked event loop fails the test instead of hanging it.
    const waker = spawn("sh", ["-c", `sleep 20; kill -CONT ${daemon.pid}; sleep 20`], {
      detached: true,
      stdio: "ignore",
    });
    daemon.kill("SIGSTOP");
    try {
      const stateOf = () => readFileSync(`/proc/${daemon.pid}/stat`, "utf8").split(" ")[2];
      await until("the daemon is stopped", () => stateOf() === "T");
      let isAnswered = false;
      const looked = opened.verifyPlace().finally(() => (isAnswered = true));
      for (let turn = 0; turn < 100; turn += 1, await nextTurn()) names.areUnchanged();
      expect([stateOf(), isAnswered]).to.deep.equal(["T", false]);
      daemon.kill("SIGCONT");
      expect(await looked).to.equal(null);
      await write(opened);
    } finally {
      daemon.kill("SIGCONT");
      process.kill(-Number(waker.pid));
      closeSync(fd);
    }
  });
});
