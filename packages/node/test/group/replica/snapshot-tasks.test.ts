// `SnapshotTasks` installs the leader's snapshot while the applier is suspended. These tests cover how an installation
// ends. ../snapshot/snapshot-tasks.test.ts covers when it may begin.
import { expect } from "chai";
import { nextTurn } from "@raftkv/protocol/timers";
import { SnapshotTasks } from "../../../dist/group/replica/snapshot-tasks.js";
import { standIn } from "../../support/stand-in.js";

/** Installs a snapshot, which succeeds unless `options` say otherwise, and returns what follows. */
async function eventsAfterInstall(options: object): Promise<string[]> {
  const events: string[] = [];
  const tasks = new SnapshotTasks(
    standIn({
      log: { durability: { wait: (_seq: number, done: (error: null) => void) => done(null) } },
      applier: { suspend: async () => {}, resume: () => events.push("resumed") },
      snapshots: { install: async () => true },
      healing: { replaced: () => true },
      isStopped: () => false,
      onInstalled: () => events.push("readable"),
      onFailed: (error: unknown) => events.push(String(error)),
      ...options,
    }),
  );
  const start = tasks.prepare([standIn({ kind: "install", base: { index: 100 } })]);
  start(1);
  await nextTurn();
  return events;
}

describe("SnapshotTasks (R23)", () => {
  it("needs only the log's base on a witness (R24)", async () => {
    const witness = { snapshots: null, healing: null };
    expect(await eventsAfterInstall(witness)).to.deep.equal(["resumed", "readable"]);
  });

  it("does not resume if the snapshot was not installed, or the group has stopped since", async () => {
    expect(await eventsAfterInstall({ snapshots: { install: async () => false } })).to.deep.equal([]);
    expect(await eventsAfterInstall({ isStopped: () => true })).to.deep.equal([]);
  });

  it("does not report a damaged snapshot as readable (S12)", async () => {
    expect(await eventsAfterInstall({ healing: { replaced: () => false } })).to.deep.equal(["resumed"]);
  });
});
