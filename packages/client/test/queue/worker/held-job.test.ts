import { codeOf, standIn } from "@raftkv/kit";
import { RaftKvError, DEFAULT_LIMITS } from "@raftkv/protocol";
import type { NestedTxn } from "@raftkv/protocol";
import { expect } from "chai";
import { compare, put } from "../../../dist/model/operations.js";
import type { Operation } from "../../../dist/model/operations.js";
import { jobOperation } from "../../../dist/queue/adding.js";
import { Layout, NO_DATA, decodeJob, encodeJob } from "../../../dist/queue/layout.js";
import { HeldJob } from "../../../dist/queue/worker/held-job.js";

// `HeldJob` is a job that a worker has claimed, with the transactions that end its attempt. To "bury" a job is to move
// it to the dead jobs, and `recover` records an attempt whose worker crashed. A job's "entry" is its key under `due`,
// and large data lies apart under `payload`. `failed` counts the earlier failures, of three allowed attempts.
// Its key under `job` points from its id to its entry. Its claim names the entry at revision 5.

const HOUR_MS = 3_600_000;
const LAYOUT = new Layout("q");
const COMMITTED = { kind: "txn", succeeded: true, results: [] };
// The answer if the entry has changed since it was claimed.
const GONE = { ...COMMITTED, succeeded: false };
const TOO_LARGE = new RaftKvError("TOO_LARGE", "");

interface Options {
  /** The fields of the stored job that differ from those of a new one. */
  readonly stored?: object;
  /** The answers to the first transactions. Later ones succeed. */
  readonly answers?: object[];
  readonly valueBytes?: number;
}

/** Holds the job "id" in the entry "entry", and records the keys that its transactions put, delete and read. */
function holdJob({ stored = {}, answers = [], valueBytes = 10_000 }: Options = {}) {
  const written = new Map<string, Uint8Array>();
  const deleted: string[] = [];
  const readOnFailure: string[] = [];
  const reports: unknown[] = [];
  const commit = async ({ operation }: { operation: { op: NestedTxn } }) => {
    const answer = answers.shift() ?? COMMITTED;
    if (answer instanceof Error) throw answer;
    for (const op of operation.op.then) {
      if (op.kind === "put") written.set(Buffer.from(op.key).toString(), op.value);
      if (op.kind === "delete") deleted.push(Buffer.from(op.range.start).toString());
    }
    for (const op of operation.op.else)
      if (op.kind === "get") readOnFailure.push(Buffer.from(op.range.start).toString());
    return answer;
  };
  // With `String`, a new entry is named after its delay: a job that waits for 100 ms lies at `${LAYOUT.due}100`.
  const clock = {
    isFresh: true,
    refresh: async () => {},
    nameAfter: String,
    nameAt: String,
    earliestMs: 7,
    shownMs: 7,
  };
  const context = {
    clock,
    layout: LAYOUT,
    stm: { prefix: "" },
    limits: () => ({ ...DEFAULT_LIMITS, valueBytes }),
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
    ...stored,
  });
  const job = new HeldJob(standIn(epoch), { name: "entry", revision: 5, version: "entry 5", value });
  const storedAt = (key: string) => decodeJob(written.get(key) ?? NO_DATA);
  return { clock, context, deleted, job, readOnFailure, reports, storedAt, written };
}

const NO_CHANGES = { compares: [], guards: [], operations: [], keys: () => new Map() };

/** Finishes a job whose handler has returned nothing, after it has read the key "k" and made these writes. */
function finish(job: HeldJob, ...operations: Operation[]) {
  const compares = [compare("k").version.equals(0)];
  return job.finish({ changes: { ...NO_CHANGES, compares, operations }, result: undefined, isToKeep: false });
}

describe("HeldJob (C15)", () => {
  it("doubles the backoff up to an hour, unless it was longer to begin with", async () => {
    for (const { failed, backoffMs, delayMs } of [
      { failed: 0, backoffMs: 100, delayMs: 100 },
      { failed: 2, backoffMs: 100, delayMs: 100 * 2 * 2 },
      { failed: 20, backoffMs: 100, delayMs: HOUR_MS },
      { failed: 1, backoffMs: HOUR_MS + 400_000, delayMs: HOUR_MS + 400_000 },
    ]) {
      const { job, storedAt } = holdJob({ stored: { failed, backoffMs } });
      await job.fail("broken");
      expect(storedAt(`${LAYOUT.due}${delayMs}`)).to.include({ id: "id", failed: failed + 1, crashes: 0 });
    }
  });

  it("delays a job with an expiring key if the cluster's time is refused", async () => {
    // Without the time, the entry is due at time 0, and a key under `delay` holds it back until that key expires.
    for (const delayMs of [0, 1_000]) {
      const { clock, job, written } = holdJob();
      clock.refresh = () => Promise.reject(TOO_LARGE);
      await job.postpone(delayMs);
      expect(written.has(`${LAYOUT.due}0`)).to.equal(true);
      expect(written.has(`${LAYOUT.delay}0`)).to.equal(delayMs > 0);
    }
  });

  it("writes no expiring key for a delay if it knows the cluster's time", async () => {
    const { job, written } = holdJob();
    await job.postpone(1_000);
    expect(written).to.have.all.keys(`${LAYOUT.due}1000`, `${LAYOUT.job}id`);
  });

  it("keeps a job's place after its first crash, and buries it after the last", async () => {
    for (const { failed, key, reportCount } of [
      { failed: 0, key: `${LAYOUT.due}entry`, reportCount: 0 },
      // A later crash moves the job to a new entry, which is named after its backoff of 0.
      { failed: 1, key: `${LAYOUT.due}0`, reportCount: 0 },
      { failed: 2, key: `${LAYOUT.dead}id`, reportCount: 1 },
    ]) {
      const { job, reports, storedAt } = holdJob({ stored: { failed, backoffMs: 0 } });
      await job.recover();
      expect(storedAt(key).failed).to.equal(failed + 1);
      expect(reports).to.have.length(reportCount);
    }
  });

  it("does not report a job that another worker has buried", async () => {
    const { job, reports } = holdJob({ stored: { failed: 2 }, answers: [GONE] });
    await job.recover();
    expect(reports).to.deep.equal([]);
  });

  it("moves the data apart and then drops the error, but only if the job is too large", async () => {
    async function buryWith(answers: object[]) {
      const { job, storedAt, written } = holdJob({ answers });
      await job.bury("broken");
      const hasError = storedAt(`${LAYOUT.dead}id`).error !== null;
      return { isDataApart: written.has(`${LAYOUT.payload}id`), hasError };
    }
    // After each refusal, the job tries again with a smaller record.
    expect(await buryWith([])).to.deep.equal({ isDataApart: false, hasError: true });
    expect(await buryWith([TOO_LARGE])).to.deep.equal({ isDataApart: true, hasError: true });
    expect(await buryWith([TOO_LARGE, TOO_LARGE])).to.deep.equal({ isDataApart: true, hasError: false });
    const denied = new RaftKvError("PERMISSION_DENIED", "");
    expect(await codeOf(buryWith([denied]))).to.equal("PERMISSION_DENIED");
  });

  it("trusts a payload that it read alone only if the entry has outlasted the read", async () => {
    // The payload is too large for a transaction's answer, so a second transaction checks the entry after the read.
    expect(await holdJob({ answers: [TOO_LARGE] }).job.readPayload()).to.equal("payload");
    expect(await holdJob({ answers: [TOO_LARGE, GONE] }).job.readPayload()).to.equal(null);
  });

  it("keeps a result that just fits, and finishes without one that does not", async () => {
    const storedResult = async (valueBytes: number) => {
      const { job, written } = holdJob({ stored: { extras: { keepMs: 1_000 } }, valueBytes });
      expect(await job.finish({ changes: NO_CHANGES, result: "result", isToKeep: false })).to.equal(
        "committed",
      );
      return written.get(`${LAYOUT.result}id`) ?? NO_DATA;
    };
    const neededBytes = (await storedResult(10_000)).length;
    expect(decodeJob(await storedResult(neededBytes)).extras?.result).to.equal("result");
    expect(decodeJob(await storedResult(neededBytes - 1)).extras?.result).to.equal(undefined);
  });

  it("finishes a job by deleting only the keys that it has", async () => {
    const [entry, pointer, payload] = [`${LAYOUT.due}entry`, `${LAYOUT.job}id`, `${LAYOUT.payload}id`];
    for (const { stored, keys } of [
      { stored: { id: null }, keys: [entry] },
      { stored: {}, keys: [entry, pointer] },
      { stored: { data: NO_DATA }, keys: [entry, pointer, payload] },
    ]) {
      const { deleted, job, written } = holdJob({ stored });
      await finish(job);
      expect(deleted).to.deep.equal(keys);
      expect(written.size).to.equal(0);
    }
  });

  it("keeps a job whose handler has returned nothing, without a complaint", async () => {
    const { job, reports, written } = holdJob({ stored: { extras: { keepMs: 1_000 } } });
    await finish(job);
    expect(written).to.have.all.keys(`${LAYOUT.result}id`);
    expect(reports).to.deep.equal([]);
  });

  it("reads the entry if the commit fails, to tell a conflict from a job that is gone", async () => {
    for (const { modRevision, ending } of [
      { modRevision: 5, ending: "conflict" },
      { modRevision: 6, ending: "gone" },
    ]) {
      const answer = { ...GONE, results: [{ kind: "get", kv: { modRevision } }] };
      const { job, readOnFailure } = holdJob({ answers: [answer] });
      expect(await finish(job, put("k", "new"))).to.equal(ending);
      expect(readOnFailure).to.deep.equal([`${LAYOUT.due}entry`]);
    }
  });

  it("hands its id to a successor, but only to one with the same id and namespace", async () => {
    for (const { id, prefix, isSuccessor } of [
      { id: "id", prefix: "", isSuccessor: true },
      { id: "other", prefix: "", isSuccessor: false },
      { id: "id", prefix: "other/", isSuccessor: false },
    ]) {
      const { context, deleted, job, written } = holdJob();
      // The handler adds a job in its transaction. A successor takes over the key under `job`, which then stays.
      const newJob = { ...job.stored, id, delayMs: 0 };
      await finish(job, jobOperation({ ...context, stm: { prefix } }, newJob));
      // Any other job stays in its nested transaction, whose writes are not recorded here.
      expect(written.has(LAYOUT.job + id)).to.equal(isSuccessor);
      expect(deleted.includes(`${LAYOUT.job}id`)).to.equal(!isSuccessor);
    }
  });

  it("reports a job whose payload is missing as damaged", async () => {
    const { job } = holdJob({ answers: [{ ...COMMITTED, results: [{ kind: "get", kv: null }] }] });
    expect(await codeOf(job.readPayload())).to.equal("INVALID_VALUE");
  });

  it("never overwrites a payload with empty or damaged data", async () => {
    for (const stored of [{ data: NO_DATA }, { attempts: "damaged" }]) {
      const { job, written } = holdJob({ stored, answers: [TOO_LARGE] });
      await job.bury("broken");
      expect(written.has(LAYOUT.payload + job.id)).to.equal(false);
    }
  });

  it("buries a crashed job at the cluster's time, with any earlier error", async () => {
    const died = "the worker died or lost its lease during the last attempt";
    for (const { earlier, error } of [
      { earlier: null, error: died },
      { earlier: "broken", error: `${died}; an earlier attempt failed with: broken` },
    ]) {
      const { clock, job, storedAt } = holdJob({ stored: { failed: 2, error: earlier } });
      await job.recover();
      expect(storedAt(`${LAYOUT.dead}id`)).to.include({ error, diedAtMs: clock.earliestMs });
    }
  });

  it("counts a crash", async () => {
    const { job, storedAt } = holdJob();
    await job.recover();
    expect(storedAt(`${LAYOUT.due}entry`).crashes).to.equal(1);
  });
});
