// `prepare(tasks)` runs before a Ready is written to the log. It returns a function that starts the tasks, and that
// takes the write's sequence number. A snapshot's "base" is its last index, term and configuration.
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

/** Callbacks with which a test reports that the log is durable and that the applier is idle. */
interface Waits {
  durable: (error: Error | null) => void;
  idle: () => void;
}

/** Builds `SnapshotTasks` over a log and an applier that block until `waits` is called. `calls` logs the actions. */
function tasks(options: { readonly stopped?: () => boolean } = {}) {
  const calls: string[] = [];
  const waits: Waits = { durable: () => undefined, idle: () => undefined };
  const idle = new Promise<void>((resolve) => (waits.idle = resolve));
  const log = {
    durability: { wait: (_seq: number, callback: Waits["durable"]) => (waits.durable = callback) },
  };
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
  const made = new SnapshotTasks({
    log: log as unknown as LogWriter,
    applier: applier as unknown as Applies,
    snapshots: snapshots as unknown as GroupSnapshots,
    healing: null,
    isStopped: options.stopped ?? (() => false),
    onInstalled: (index) => calls.push(`installed ${index}`),
    onFailed: (error) => calls.push((error as Error).message),
  });
  return { calls, waits, made };
}

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

describe("the core's snapshot tasks (R23, S10)", () => {
  it("S10: run in order, so that a later one cannot discard the snapshot being installed", async () => {
    const { calls, made } = tasks();
    made.prepare([INSTALL])(1);
    // Before the base is durable, the next Ready asks for another leader's snapshot.
    made.prepare([RECEIVE])(2);
    await turn();
    expect(calls).to.deep.equal(["install", "receive"]);
  });

  it("S10: all run when one Ready has several", () => {
    const discard: SnapshotTask = { kind: "discard" };
    for (const several of [
      [discard, RECEIVE],
      [INSTALL, RECEIVE],
      [RECEIVE, discard, INSTALL],
    ]) {
      const { calls, made } = tasks();
      made.prepare(several)(1);
      expect(calls).to.deep.equal(several.map(({ kind }) => kind));
    }
  });

  it("S10: install only once the base is durable in the log and nothing is being applied", async () => {
    for (const first of ["durable", "idle"] as const) {
      const { calls, waits, made } = tasks();
      made.prepare([INSTALL])(1);
      if (first === "durable") waits.durable(null);
      else waits.idle();
      await turn();
      expect(calls).to.deep.equal(["install"]);
      if (first === "durable") waits.idle();
      else waits.durable(null);
      await turn();
      expect(calls).to.deep.equal(["install", "begun", "resume 100", "installed 100"]);
    }
  });

  it("cancel an installation when the node stops or the log fails", async () => {
    const stopped = tasks({ stopped: () => true });
    stopped.made.prepare([INSTALL])(1);
    stopped.waits.durable(null);
    stopped.waits.idle();
    await turn();
    expect(stopped.calls).to.deep.equal(["install", "given up"]);
    const failed = tasks();
    failed.made.prepare([INSTALL])(1);
    failed.waits.idle();
    failed.waits.durable(new Error("the disk is gone"));
    await turn();
    expect(failed.calls).to.deep.equal(["install", "the disk is gone"]);
  });
});
