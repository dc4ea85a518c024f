import { codeOf, standIn } from "@raftkv/kit";
import { DEFAULT_LIMITS } from "@raftkv/protocol";
import { expect } from "chai";
import { put } from "../../dist/model/operations.js";
import { pageOf, pauseQueue, promoteJob, purgeJobs, removeJob, retryJob } from "../../dist/queue/changes.js";
import type { Bounds, QueueContext } from "../../dist/queue/context.js";
import { Layout, dueText, encodeJob } from "../../dist/queue/layout.js";
import { fakeCluster } from "../support/fake-cluster.js";
import { withFakeNodes } from "../support/help.js";

// These functions retry, remove or promote (make due now) a queue's job, and return whether they did. A waiting job is
// stored in a key called its entry. If its stored id is null, the entry's name serves as its id.

const NOW_MS = 50;
const stored = (id: string | null) => ({
  key: "key",
  modRevision: 1,
  value: encodeJob({
    id,
    failed: 0,
    attempts: 1,
    backoffMs: 0,
    error: null,
    diedAtMs: null,
    data: Buffer.from("1"),
  }),
});
/** Builds the answer to a transaction of gets, with null for a missing key. */
const finding = (...kvs: (object | null)[]) => ({ results: kvs.map((kv) => ({ kind: "get", kv })) });
// `removeJob` first gets four keys: the pointer from the id to the entry, the entry that is named like the id, the tail
// of an ordered queue's key, and the finished job's result.
const findingEntry = (entry: object) => finding(null, entry, null, null);
const findingResult = (result: object) => finding(null, null, null, result);
const nested = (succeeded: boolean) => ({ results: [{ kind: "txn", succeeded }] });

/** Returns a queue whose transactions and range reads get the answers in turn. One more request fails the test. */
function answering(...answers: object[]): QueueContext {
  const next = async () => answers.shift() ?? expect.fail("one request too many");
  const txn = { if: (): object => txn, then: () => ({ commit: next }) };
  return standIn({
    layout: new Layout("q"),
    limits: () => DEFAULT_LIMITS,
    clock: { isFresh: true, latestMs: NOW_MS, nameAfter: String },
    client: { txn: () => txn, get: async () => null, getRange: next },
  });
}

describe("retryJob, removeJob, promoteJob and pageOf", () => {
  it("count a retry only if the dead job was still there", async () => {
    for (const succeeded of [true, false]) {
      const deadJob = { entries: [stored("id")] };
      const noDeadJobOnSecondLook = { entries: [] };
      const queue = answering(deadJob, nested(succeeded), noDeadJobOnSecondLook, nested(false));
      expect(await retryJob(queue, "id", {})).to.equal(succeeded);
    }
  });

  it("remove a job by its entry's name only if it has no other id", async () => {
    const withoutId = answering(findingEntry(stored(null)), nested(true));
    expect(await removeJob(withoutId, "entry", {})).to.equal(true);
    const withId = answering(findingEntry(stored("id")));
    expect(await removeJob(withId, "entry", {})).to.equal(false);
  });

  it("count a removal only if the job or its result was still there", async () => {
    const nothingOnSecondLook = finding();
    const jobVanishes = answering(findingEntry(stored(null)), nested(false), nothingOnSecondLook);
    expect(await removeJob(jobVanishes, "entry", {})).to.equal(false);

    for (const deleted of [0, 1]) {
      const queue = answering(findingResult(stored("id")), { results: [{ kind: "delete", deleted }] });
      expect(await removeJob(queue, "id", {})).to.equal(deleted === 1);
    }
  });

  it("promote no job that is due, has another id or is damaged", async () => {
    const promote = (kv: object, dueMs: number) => promoteJob(answering(finding(kv)), dueText(dueMs), {});
    expect(await promote(stored(null), NOW_MS)).to.equal(false);
    expect(await promote(stored("id"), NOW_MS + 1)).to.equal(false);
    expect(await codeOf(promote({ ...stored(null), value: Buffer.from("junk") }, NOW_MS + 1))).to.equal(
      "INVALID_VALUE",
    );
  });

  it("take as many jobs at once as fit a transaction, from 1 to 128", () => {
    // Each job counts as 9 operations.
    const jobsAtOnce = (operationsInTxn: number) =>
      pageOf({ limits: () => ({ ...DEFAULT_LIMITS, operationsInTxn }) });
    expect(jobsAtOnce(7)).to.equal(1);
    expect(jobsAtOnce(3 * 9 - 1)).to.equal(2);
    expect(jobsAtOnce(3 * 9)).to.equal(3);
    expect(jobsAtOnce(10_000)).to.equal(128);
  });
});

describe("the changes to a queue, against a fake node", () => {
  withFakeNodes();
  const layout = new Layout("q");
  const [DUE_NOW, DUE_LATER] = [dueText(NOW_MS), dueText(NOW_MS + 1_000)];
  const JOB = stored("id").value;

  /** Returns a queue whose keys were all written at revision 1. */
  async function queueWith(keys: Record<string, string | Uint8Array>) {
    const { connect, state } = await fakeCluster();
    const client = await connect();
    const puts = Object.entries(keys).map(([key, value]) => put(key, value));
    const creation = client.txn().then(...puts);
    await creation.commit();
    const clock = { isFresh: true, latestMs: NOW_MS, nameAfter: () => DUE_NOW, erase: async () => {} };
    const context: QueueContext = standIn({ client, clock, layout, limits: () => DEFAULT_LIMITS });
    return { client, context, state, keysLeft: () => [...state.keys.keys()] };
  }

  /** Returns the keys of the job "id", which waits in the entry of this name. */
  const waitingIn = (name: string) => ({ [`${layout.job}id`]: name, [layout.due + name]: JOB });
  // This job is due at time 0, but a key under `delay` holds it back for as long as that key exists.
  const WITH_DELAY_KEY = { ...waitingIn(dueText(0)), [layout.delay + dueText(0)]: "" };

  it("pause a queue with one write, however often they are asked", async () => {
    const { context, state } = await queueWith({ [`${layout.claimer}epoch`]: "host:1" });
    await pauseQueue(context, {});
    await pauseQueue(context, {});
    expect(state.keys.get(layout.paused)?.version).to.equal(1);
  });

  it("refuse to retry a job whose data is damaged", async () => {
    const { context } = await queueWith({ [`${layout.dead}id`]: Buffer.concat([JOB, Buffer.from("junk")]) });
    expect(await codeOf(retryJob(context, "id", {}))).to.equal("INVALID_VALUE");
  });

  it("promote a job that is delayed by its due time, or by a key under delay", async () => {
    for (const keys of [waitingIn(DUE_LATER), WITH_DELAY_KEY]) {
      const { context, keysLeft } = await queueWith(keys);
      expect(await promoteJob(context, "id", {})).to.equal(true);
      expect(keysLeft()).to.have.members(Object.keys(waitingIn(DUE_NOW)));
    }
  });

  it("promote no job that is missing, or that a worker has claimed (C21)", async () => {
    // A claim lists the name and the revision of each entry that it holds.
    const keys = { ...waitingIn(DUE_LATER), [`${layout.claim}epoch/1`]: `${DUE_LATER} 1` };
    const { context, keysLeft } = await queueWith(keys);
    expect(await promoteJob(context, "missing", {})).to.equal(false);
    expect(await promoteJob(context, "id", {})).to.equal(false);
    expect(keysLeft()).to.have.members(Object.keys(keys));
  });

  it("do not take a job for delayed if its key under delay is older than its entry", async () => {
    const { client, context } = await queueWith(WITH_DELAY_KEY);
    await client.put(layout.due + dueText(0), JOB);
    expect(await promoteJob(context, "id", {})).to.equal(false);
  });

  it("remove a finished job's result", async () => {
    const { context, keysLeft } = await queueWith({ [`${layout.result}id`]: JOB });
    expect(await removeJob(context, "id", {})).to.equal(true);
    expect(keysLeft()).to.deep.equal([]);
  });

  it("purge only the jobs of the given state", async () => {
    const waiting = { [layout.due + DUE_NOW]: stored(null).value };
    const dead = { [`${layout.dead}dead`]: stored("dead").value, [`${layout.job}dead`]: "" };
    const done = { [`${layout.result}done`]: stored("done").value };
    for (const { which, removed, left } of [
      { which: "done", removed: 1, left: { ...waiting, ...dead } },
      { which: "dead", removed: 1, left: { ...waiting, ...done } },
      { which: "all", removed: 3, left: {} },
    ] as const) {
      const { context, keysLeft } = await queueWith({ ...waiting, ...dead, ...done });
      expect(await purgeJobs(context, which, {})).to.equal(removed);
      expect(keysLeft()).to.have.members(Object.keys(left));
    }
  });

  it("do not count a job that finishes while a purge is about to remove it", async () => {
    // Only the key under `job` is left to find, as after a job has moved to an entry that the purge has passed.
    const { client, context } = await queueWith({ [`${layout.job}id`]: DUE_LATER });
    async function listAndFinishJob(range: Bounds, options: object) {
      const page = await client.getRange(range, options);
      if (range.start === layout.job) await client.delete(`${layout.job}id`);
      return page;
    }
    const racingClient = { getRange: listAndFinishJob, txn: () => client.txn() };
    expect(await purgeJobs({ ...context, client: standIn(racingClient) }, "all", {})).to.equal(0);
  });
});
