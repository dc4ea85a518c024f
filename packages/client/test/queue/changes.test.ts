import { codeOf } from "@raftkv/kit";
import { expect } from "chai";
import { pageOf, promoteJob, removeJob, retryJob } from "../../dist/queue/changes.js";
import { Layout, dueText, encodeJob } from "../../dist/queue/layout.js";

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
// Builds the answer to a transaction of gets, with null for a missing key. `removeJob` gets three keys: the pointer
// from the id to the entry, the entry that is named like the id, and the job's result.
const finding = (...kvs: (object | null)[]) => ({ results: kvs.map((kv) => ({ kind: "get", kv })) });

/** Returns a queue whose transactions and range reads get the answers in turn. One more request fails the test. */
function answering(...answers: object[]): never {
  const next = async () => answers.shift() ?? expect.fail("one request too many");
  const txn = { if: (): object => txn, then: () => ({ commit: next }) };
  return {
    layout: new Layout("q"),
    clock: { isFresh: true, latestMs: NOW_MS, nameAfter: String },
    client: { txn: () => txn, get: async () => null, getRange: next },
  } as never;
}

describe("retryJob, removeJob, promoteJob and pageOf", () => {
  it("count a retry only if the dead job was still there", async () => {
    for (const succeeded of [true, false])
      expect(
        await retryJob(
          answering({ entries: [stored("id")] }, { results: [{ kind: "txn", succeeded }] }, { entries: [] }),
          "id",
          {},
        ),
      ).to.equal(succeeded);
  });

  it("remove a job by its entry's name only if it has no other id", async () => {
    expect(
      await removeJob(answering(finding(null, stored(null), null), { succeeded: true }), "entry", {}),
    ).to.equal(true);
    expect(await removeJob(answering(finding(null, stored("id"), null)), "entry", {})).to.equal(false);
  });

  it("count a removal only if the job or its result was still there", async () => {
    expect(
      await removeJob(
        answering(finding(null, stored(null), null), { succeeded: false }, finding()),
        "entry",
        {},
      ),
    ).to.equal(false);
    for (const deleted of [0, 1])
      expect(
        await removeJob(
          answering(finding(null, null, stored("id")), { results: [{ kind: "delete", deleted }] }),
          "id",
          {},
        ),
      ).to.equal(deleted === 1);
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
    // Each job counts as 8 operations.
    expect(
      [7, 23, 24, 10_000].map((operationsInTxn) => pageOf({ limits: () => ({ operationsInTxn }) as never })),
    ).to.deep.equal([1, 2, 3, 128]);
  });
});
