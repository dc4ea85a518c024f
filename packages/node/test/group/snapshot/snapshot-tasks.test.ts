// A snapshot's "base" is its last index, term and configuration.
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect } from "chai";
import { logIndex, serverId, term } from "raft-ts";
import type { LogBase, LogWriter, SnapshotTask } from "raft-ts";
import type { Applies } from "../../../dist/group/replica/applier.js";
import { SnapshotTasks } from "../../../dist/group/replica/snapshot-tasks.js";
import type { GroupSnapshots } from "../../../dist/group/snapshot/group-snapshots.js";

const CONFIGURATION = {
  lease: null,
  voters: [],
  outgoing: [],
  learners: [],
  witnesses: [],
  autoLeave: false,
};
const BASE: LogBase = { index: logIndex(100), term: term(2), configuration: CONFIGURATION };
const INSTALL: SnapshotTask = { kind: "install", base: BASE, withData: true };
const RECEIVE: SnapshotTask = { kind: "receive", from: serverId("leader"), term: term(3), base: BASE };

/** Builds `SnapshotTasks` over a log and an applier that block until the test ends their work. */
function setUp({ isStopped = false } = {}) {
  const calls: string[] = [];
  let onDurable: (error: Error | null) => void = () => undefined;
  const log = {
    durability: { wait: (_seq: number, callback: typeof onDurable) => (onDurable = callback) },
  };
  let onIdle = (): void => undefined;
  const idle = new Promise<void>((resolve) => (onIdle = resolve));
  const applier = {
    suspend: () => idle,
    resume: (index: number) => calls.push(`resume ${index}`),
  };
  const snapshots = {
    task: ({ kind }: SnapshotTask) => calls.push(kind),
    install: async (_base: LogBase, mayBegin: () => Promise<boolean>) => {
      calls.push("install");
      const begun = await mayBegin();
      calls.push(begun ? "begun" : "given up");
      return begun;
    },
  };
  const tasks = new SnapshotTasks({
    log: log as unknown as LogWriter,
    applier: applier as unknown as Applies,
    snapshots: snapshots as unknown as GroupSnapshots,
    healing: null,
    isStopped: () => isStopped,
    onInstalled: (index) => calls.push(`installed ${index}`),
    onFailed: (error) => calls.push((error as Error).message),
  });
  let writes = 0;
  return {
    calls,
    /** Prepares the tasks of a Ready, and starts them with the sequence number of that Ready's log write. */
    handleReady: (ofReady: SnapshotTask[]): void => {
      const start = tasks.prepare(ofReady);
      writes += 1;
      start(writes);
    },
    finishLogWrite: (error: Error | null = null): void => onDurable(error),
    finishApplying: (): void => onIdle(),
  };
}

describe("SnapshotTasks (R23, S10)", () => {
  it("S10: run in order, so that a later one cannot discard the snapshot being installed", async () => {
    const { calls, handleReady } = setUp();
    handleReady([INSTALL]);
    // Before the base is durable, the next Ready asks for another leader's snapshot.
    handleReady([RECEIVE]);
    await nextTurn();
    expect(calls).to.deep.equal(["install", "receive"]);
  });

  it("S10: all run when one Ready has several", () => {
    const discard: SnapshotTask = { kind: "discard" };
    for (const several of [
      [discard, RECEIVE],
      [INSTALL, RECEIVE],
      [RECEIVE, discard, INSTALL],
    ]) {
      const { calls, handleReady } = setUp();
      handleReady(several);
      expect(calls).to.deep.equal(several.map(({ kind }) => kind));
    }
  });

  it("S10: install only once nothing is being applied", async () => {
    const { calls, finishApplying, finishLogWrite, handleReady } = setUp();
    handleReady([INSTALL]);
    finishLogWrite();
    await nextTurn();
    expect(calls).to.deep.equal(["install"]);
    finishApplying();
    await nextTurn();
    expect(calls).to.deep.equal(["install", "begun", "resume 100", "installed 100"]);
  });

  it("S10: install only once the base is durable in the log", async () => {
    const { calls, finishApplying, finishLogWrite, handleReady } = setUp();
    handleReady([INSTALL]);
    finishApplying();
    await nextTurn();
    expect(calls).to.deep.equal(["install"]);
    finishLogWrite();
    await nextTurn();
    expect(calls).to.deep.equal(["install", "begun", "resume 100", "installed 100"]);
  });

  it("cancel an installation when the node stops", async () => {
    const { calls, finishApplying, finishLogWrite, handleReady } = setUp({ isStopped: true });
    handleReady([INSTALL]);
    finishLogWrite();
    finishApplying();
    await nextTurn();
    expect(calls).to.deep.equal(["install", "given up"]);
  });

  it("cancel an installation when the log fails", async () => {
    const { calls, finishApplying, finishLogWrite, handleReady } = setUp();
    handleReady([INSTALL]);
    finishApplying();
    finishLogWrite(new Error("the disk is gone"));
    await nextTurn();
    expect(calls).to.deep.equal(["install", "the disk is gone"]);
  });
});
