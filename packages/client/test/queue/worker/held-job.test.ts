import { codeOf } from "@raftkv/kit";
import { RaftKvError } from "@raftkv/protocol";
import type { TxnOp } from "@raftkv/protocol";
import { expect } from "chai";
import { Layout, NO_DATA, decodeJob, encodeJob } from "../../../dist/queue/layout.js";
import { HeldJob } from "../../../dist/queue/worker/held-job.js";

// `HeldJob` is a job that a worker has claimed, with the transactions that end its attempt. To "bury" a job is to move
// it to the dead jobs, and `recover` records an attempt whose worker crashed. A job's "entry" is its key under `due`,
// and large data lies apart under `payload`. `failed` counts the earlier failures, of three allowed attempts.

const LAYOUT = new Layout("q");
const COMMITTED = { kind: "txn", succeeded: true, results: [] };
// The answer if the entry has changed since it was claimed.
const GONE = { ...COMMITTED, succeeded: false };
const TOO_LARGE = new RaftKvError("TOO_LARGE", "");

/** Holds the job "id". Its transactions get the answers in turn, and then succeed. A new entry is named after its delay. */
function holding(fields = {}, answers: object[] = [], valueBytes = 10_000) {
  const written = new Map<string, Uint8Array>();
  const reports: unknown[] = [];
  const commit = async ({ operation }: { operation: { op: { then: TxnOp[] } } }) => {
    const answer = answers.shift() ?? COMMITTED;
    if (answer instanceof Error) throw answer;
    for (const op of operation.op.then)
      if (op.kind === "put") written.set(Buffer.from(op.key).toString(), op.value);
    return answer;
  };
  const clock = { refresh: async () => {}, nameAfter: String, nameAt: String, earliestMs: 7, shownMs: 7 };
  const context = {
    clock,
    layout: LAYOUT,
    limits: () => ({ valueBytes }),
    client: { get: async () => ({ value: "payload" }) },
  };
  const epoch = {
    context,
    batcher: { commit },
    signal: new AbortController().signal,
    report: (error: unknown) => reports.push(error),
  };
  const value = encodeJob({
    id: "id",
    failed: 0,
    attempts: 3,
    backoffMs: 100,
    error: null,
    diedAtMs: null,
    data: Buffer.from("1"),
    ...fields,
  });
  const job = new HeldJob(epoch as never, { name: "entry", revision: 5, version: "entry 5", value });
  return { clock, job, reports, written, storedAt: (key: string) => decodeJob(written.get(key) ?? NO_DATA) };
}

describe("HeldJob (C15)", () => {
  it("doubles the backoff up to an hour, unless it was longer to begin with", async () => {
    for (const [failed, backoffMs, delayMs] of [
      [0, 100, 100],
      [2, 100, 400],
      [20, 100, 3_600_000],
      [1, 4e6, 4e6],
    ] as const) {
      const { job, storedAt } = holding({ failed, backoffMs });
      await job.fail("broken");
      expect(storedAt(`${LAYOUT.due}${delayMs}`)).to.include({ id: "id", failed: failed + 1, crashes: 0 });
    }
  });

  it("delays a job with an expiring key if the cluster's time is refused", async () => {
    for (const delayMs of [0, 1_000]) {
      const { clock, job, written } = holding();
      clock.refresh = () => Promise.reject(TOO_LARGE);
      await job.postpone(delayMs);
      expect([written.has(`${LAYOUT.due}0`), written.has(`${LAYOUT.delay}0`)]).to.deep.equal([
        true,
        delayMs > 0,
      ]);
    }
  });

  it("writes no expiring key for a delay if it knows the cluster's time", async () => {
    const { job, written } = holding();
    await job.postpone(1_000);
    expect(written).to.have.all.keys(`${LAYOUT.due}1000`, `${LAYOUT.job}id`);
  });

  it("keeps a job's place after its first crash, and buries it after the last", async () => {
    for (const [failed, key] of [
      [0, `${LAYOUT.due}entry`],
      [1, `${LAYOUT.due}0`],
      [2, `${LAYOUT.dead}id`],
    ] as const) {
      const { job, reports, storedAt } = holding({ failed, backoffMs: 0 });
      await job.recover();
      expect([storedAt(key).failed, reports.length]).to.deep.equal([failed + 1, failed === 2 ? 1 : 0]);
    }
  });

  it("does not report a job that another worker has buried", async () => {
    const { job, reports } = holding({ failed: 2 }, [GONE]);
    await job.recover();
    expect(reports).to.deep.equal([]);
  });

  it("moves the data apart and then drops the error, but only if the job is too large", async () => {
    for (const refusals of [0, 1, 2]) {
      const { job, storedAt, written } = holding(
        {},
        Array.from({ length: refusals }, () => TOO_LARGE),
      );
      await job.bury("broken");
      expect([written.has(`${LAYOUT.payload}id`), storedAt(`${LAYOUT.dead}id`).error === null]).to.deep.equal(
        [refusals > 0, refusals > 1],
      );
    }
    expect(await codeOf(holding({}, [new RaftKvError("PERMISSION_DENIED", "")]).job.bury(""))).to.equal(
      "PERMISSION_DENIED",
    );
  });

  it("trusts a payload that it read alone only if the entry has outlasted the read", async () => {
    expect(await holding({}, [TOO_LARGE]).job.readPayload()).to.equal("payload");
    expect(await holding({}, [TOO_LARGE, GONE]).job.readPayload()).to.equal(null);
  });

  it("keeps a result that just fits, and finishes without one that does not", async () => {
    const finish = async (valueBytes: number) => {
      const { job, written } = holding({ extras: { keepMs: 1_000 } }, [], valueBytes);
      expect(await job.finish({} as never, { compares: [], operations: [] }, "result")).to.equal("committed");
      return written.get(`${LAYOUT.result}id`) ?? NO_DATA;
    };
    const { length } = await finish(10_000);
    expect(decodeJob(await finish(length)).extras?.result).to.equal("result");
    expect(decodeJob(await finish(length - 1)).extras?.result).to.equal(undefined);
  });
});
