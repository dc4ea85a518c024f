// A session deduplicates retries. In a command's envelope, `number` is its sequence number, `answeredBelow`
// acknowledges the results of all lower numbers, and `predecessor` names a command that must succeed first. A session
// uses one slot for each number from its oldest unacknowledged one to its newest.

import { expect } from "chai";
import type { Command, CommandResult } from "@raftkv/fsm";
import { TestLog } from "./support/log.js";
import type { Around } from "./support/log.js";
import { bytes, delRange, get, put, putWith, removeDirectories, txn } from "./support/machine.js";

/** No lease or session has this id. */
const UNKNOWN_ID = 999;
const refusal = (code: string, facts: Record<string, number>): unknown => ({ kind: "refused", code, facts });

describe("A session (F3)", () => {
  let log: TestLog;
  let session: number;

  beforeEach(async () => {
    log = await TestLog.open();
    session = await log.openSession();
  });
  afterEach(async () => {
    await log.close();
    await removeDirectories();
  });

  /** Applies a put whose content does not matter. The first put of a test gets revision 2. */
  const write = (envelope: Around): Promise<CommandResult> => log.apply(put("k", "v"), envelope);

  /** Applies a command twice, and returns the kind of the second result: "notKept" if the first was too large. */
  async function kindOfRetry(command: Command, envelope: Around): Promise<string> {
    await log.apply(command, envelope);
    return (await log.apply(command, envelope)).kind;
  }

  it("F3: answers a retry with the first result, even a refusal, without executing it again", async () => {
    const lease = await log.grantLease();
    const cases: { command: Command; outcome: string }[] = [
      { command: put("k", "1"), outcome: "put" },
      { command: putWith("k", "2", { wantPrevious: true }), outcome: "put" },
      { command: putWith("k", "3", { lease: UNKNOWN_ID }), outcome: "LEASE_NOT_FOUND" },
      { command: delRange("a", "z", true), outcome: "delete" },
      { command: { kind: "leaseRevoke", lease }, outcome: "leaseRevoke" },
      { command: { kind: "leaseRevoke", lease }, outcome: "LEASE_NOT_FOUND" },
      { command: { kind: "leaseGrant", ttlMs: 77 }, outcome: "leaseGrant" },
      { command: { kind: "compact", revision: 2 }, outcome: "compact" },
      { command: { kind: "compact", revision: 1_000 }, outcome: "FUTURE_REVISION" },
      {
        command: { kind: "catalogChange", expectedVersion: 9, routes: [] },
        outcome: "CATALOG_VERSION_CONFLICT",
      },
      { command: txn([], [put("x", "y")]), outcome: "txn" },
    ];
    const applyAll = async (): Promise<CommandResult[]> => {
      const results = [];
      for (const [i, { command }] of cases.entries())
        results.push(await log.apply(command, { session, number: i + 1 }));
      return results;
    };

    const first = await applyAll();
    const outcomes = first.map((result) => (result.kind === "refused" ? result.code : result.kind));
    expect(outcomes).to.deep.equal(cases.map(({ outcome }) => outcome));
    const { revision } = log.store;
    expect(await applyAll()).to.deep.equal(first);
    await log.restart();
    expect(await applyAll()).to.deep.equal(first);
    expect(log.store.revision).to.equal(revision);
    expect(log.machine.leasesCount).to.equal(1);
  });

  it("F3: applies 1,000 puts exactly once each, across retries, restarts and terms", async () => {
    let random = 1;
    for (let number = 1; number <= 1_000; number++) {
      const envelope = { session, number, answeredBelow: number };
      const command = putWith("counter", `${number}`, { wantPrevious: true });
      const result = await log.apply(command, envelope);
      // A Lehmer generator chooses up to two retries.
      random = (random * 48_271) % 0x7fffffff;
      for (let retries = random % 3; retries > 0; retries--) {
        expect(await log.apply(command, envelope)).to.deep.equal(result);
      }
      if (number % 250 === 0) await log.restart();
      if (number % 300 === 0) await log.nextTerm();
    }
    const { value, version } = log.store.get(bytes("counter")) ?? {};
    expect([Buffer.from(value ?? []).toString(), version]).to.deep.equal(["1000", 1_000]);
  });

  it("F3: deduplicates by each sequence number, even if the numbers arrive out of order", async () => {
    await log.apply(put("k", "5"), { session, number: 5 });
    expect(await log.apply(put("k", "3"), { session, number: 3 })).to.have.property("revision", 3);
    expect(await log.apply(put("k", "5"), { session, number: 5 })).to.have.property("revision", 2);
    expect(await log.apply(put("k", "3"), { session, number: 3 })).to.have.property("revision", 3);
    expect(await log.apply(put("k", "4"), { session, number: 4 })).to.have.property("revision", 4);
  });

  it("F3: shares no numbers with other sessions or with commands that have no session", async () => {
    const other = await log.openSession();
    await log.apply(put("k", "1"), { session, number: 1 });
    expect(await log.apply(put("k", "2"), { session: other, number: 1 })).to.have.property("revision", 3);
    expect(await log.apply(put("k", "3"), { number: 1 })).to.have.property("revision", 4);
    expect(await log.apply(put("k", "3"), { number: 1 })).to.have.property("revision", 5);
  });

  it("F3: answers the retry of an acknowledged command with OUTCOME_UNKNOWN", async () => {
    for (let number = 1; number <= 5; number++) await write({ session, number });
    await write({ session, number: 6, answeredBelow: 4 });
    for (const number of [1, 3]) {
      expect(await write({ session, number })).to.deep.equal(
        refusal("OUTCOME_UNKNOWN", { number, answeredBelow: 4 }),
      );
    }
    expect(await write({ session, number: 4 })).to.have.property("revision", 5);
    // A delayed request with a lower `answeredBelow` does not take the acknowledgment back.
    await write({ session, number: 7, answeredBelow: 2 });
    expect(await write({ session, number: 3 })).to.have.property("code", "OUTCOME_UNKNOWN");
  });

  it("F3: refuses a command with OUT_OF_ORDER, unrecorded, until its predecessor is applied", async () => {
    const second = { session, number: 2, predecessor: 1 };
    expect(await log.apply(put("k", "2"), second)).to.deep.equal(refusal("OUT_OF_ORDER", { predecessor: 1 }));
    await log.apply(put("k", "1"), { session, number: 1 });
    expect(await log.apply(put("k", "2"), second)).to.have.property("revision", 3);
    // A predecessor whose answer the client has confirmed counts as applied, although its result was discarded.
    const third = { session, number: 3, predecessor: 2, answeredBelow: 3 };
    expect(await log.apply(put("k", "3"), third)).to.have.property("revision", 4);
  });

  it("F3: refuses all successors of a failed command, and their late duplicates", async () => {
    await log.apply(putWith("k", "1", { lease: UNKNOWN_ID }), { session, number: 1 });
    const failed = refusal("PREDECESSOR_FAILED", { predecessor: 1 });
    expect(await log.apply(put("k", "2"), { session, number: 2, predecessor: 1 })).to.deep.equal(failed);
    expect(await log.apply(put("k", "3"), { session, number: 3, predecessor: 2 })).to.deep.equal(
      refusal("PREDECESSOR_FAILED", { predecessor: 2 }),
    );
    await log.restart();
    // The client acknowledges the first result, and then a delayed duplicate of the second command arrives.
    await log.apply(put("other", "v"), { session, number: 4, answeredBelow: 2 });
    expect(await log.apply(put("k", "2"), { session, number: 2, predecessor: 1 })).to.deep.equal(failed);
    expect(log.store.get(bytes("k"))).to.equal(null);
    // Without a predecessor the session goes on.
    expect(await log.apply(put("k", "5"), { session, number: 5 })).to.have.property("kind", "put");
  });

  /** Applies a put whose predecessor is two numbers before it, so that odd and even numbers form separate chains. */
  const putInChain = (key: string, number: number): Promise<CommandResult> =>
    log.apply(put(key, `${number}`), { session, number, predecessor: number - 2 });

  it("F3: lets one chain of predecessors fail without affecting an interleaved chain", async () => {
    await log.apply(putWith("a", "1", { lease: UNKNOWN_ID }), { session, number: 1 });
    await log.apply(put("b", "2"), { session, number: 2 });
    for (const odd of [3, 5, 7]) {
      expect(await putInChain("a", odd)).to.deep.equal(
        refusal("PREDECESSOR_FAILED", { predecessor: odd - 2 }),
      );
      expect(await putInChain("b", odd + 1)).to.have.property("kind", "put");
    }
    expect(log.store.get(bytes("a"))).to.equal(null);
    expect(log.store.get(bytes("b"))?.version).to.equal(4);
  });

  it("F3: requires a command's own predecessor, even if later numbers have been applied", async () => {
    for (const even of [2, 4, 6]) await putInChain("b", even);
    for (const odd of [3, 5, 7])
      expect(await putInChain("a", odd)).to.deep.equal(refusal("OUT_OF_ORDER", { predecessor: odd - 2 }));
    await log.apply(put("a", "1"), { session, number: 1 });
    for (const odd of [3, 5, 7]) expect(await putInChain("a", odd)).to.have.property("kind", "put");
    expect(log.store.get(bytes("a"))?.version).to.equal(4);
  });

  it("F3: is unaffected when another session acknowledges, fails or closes", async () => {
    const other = await log.openSession();
    const first = await log.apply(put("k", "1"), { session, number: 1 });
    await log.apply(putWith("x", "1", { lease: UNKNOWN_ID }), { session: other, number: 1 });
    const second = { session, number: 2, predecessor: 1 };
    expect(await log.apply(put("k", "2"), second)).to.have.property("kind", "put");
    await log.apply(put("x", "2"), { session: other, number: 3, answeredBelow: 3 });
    await log.apply({ kind: "sessionClose" }, { session: other });
    expect(await log.apply(put("k", "1"), { session, number: 1 })).to.deep.equal(first);
    expect(log.store.get(bytes("k"))?.version).to.equal(2);
  });

  it("F3: does not treat a transaction with a false compare as a failed predecessor", async () => {
    const never = {
      range: { start: bytes("k"), end: null },
      target: "version",
      relation: "=",
      operand: 9,
    } as const;
    expect(await log.apply(txn([never], []), { session, number: 1 })).to.have.property("succeeded", false);
    const behind = { session, number: 2, predecessor: 1 };
    expect(await log.apply(put("k", "2"), behind)).to.have.property("kind", "put");
  });

  it("does not record OVERLOADED, so a retry can succeed", async () => {
    await log.apply({ kind: "settingsChange", settings: { leasesMax: 1 } });
    const lease = await log.grantLease();
    const grant = { kind: "leaseGrant", ttlMs: 5 } as const;
    const around = { session, number: 1 };
    expect(await log.apply(grant, around)).to.deep.equal(refusal("OVERLOADED", { leasesMax: 1 }));
    await log.apply({ kind: "leaseRevoke", lease });
    expect(await log.apply(grant, around)).to.have.property("kind", "leaseGrant");
  });

  it("refuses, without recording it, a number beyond sessionResultsMax unacknowledged ones", async () => {
    await log.apply({ kind: "settingsChange", settings: { sessionResultsMax: 4 } });
    expect(await log.apply(put("k", "4"), { session, number: 4 })).to.have.property("kind", "put");
    const far = { session, number: 5 };
    expect(await log.apply(put("k", "5"), far)).to.deep.equal(
      refusal("OVERLOADED", { sessionResultsMax: 4 }),
    );
    expect(await log.apply(put("k", "5"), { ...far, answeredBelow: 2 })).to.have.property("kind", "put");
  });

  it("is refused beyond allResultsMax slots in all sessions, unless it is within its fair share", async () => {
    await log.apply({ kind: "settingsChange", settings: { allResultsMax: 10, sessionsMax: 5 } });
    const other = await log.openSession();
    const third = await log.openSession();
    const full = refusal("OVERLOADED", { allResultsMax: 10 });
    // Skipped numbers use slots too, so these two puts use all 4 + 6 = 10. Number 3 then needs no new slot.
    await write({ session, number: 4 });
    await write({ session: other, number: 6 });
    expect(await write({ session, number: 5 })).to.deep.equal(full);
    expect(await write({ session, number: 3 })).to.have.property("kind", "put");
    await log.restart();
    expect(await write({ session, number: 5 })).to.deep.equal(full);
    // A session that stays within its fair share, 10 / 5 = 2 slots, can still write.
    expect(await write({ session: third, number: 2 })).to.have.property("kind", "put");
    expect(await write({ session: third, number: 3 })).to.deep.equal(full);
    const next = { session: third, number: 3, answeredBelow: 2 };
    expect(await write(next)).to.have.property("kind", "put");
    // The refusal was not recorded, so the command succeeds once another session frees its slots.
    await log.apply({ kind: "sessionClose" }, { session: other });
    expect(await write({ session, number: 5 })).to.have.property("kind", "put");
  });

  // Otherwise the client could never acknowledge the later numbers.
  it("F3: accepts a skipped number even when allResultsMax is exceeded", async () => {
    const third = await log.openSession();
    await write({ session, number: 4 });
    await write({ session: third, number: 4 });
    // The new limit is below the eight slots in use.
    await log.apply({ kind: "settingsChange", settings: { allResultsMax: 5, sessionsMax: 5 } });
    for (const number of [1, 2, 3]) expect(await write({ session, number })).to.have.property("kind", "put");
    const full = refusal("OVERLOADED", { allResultsMax: 5 });
    expect(await write({ session, number: 5 })).to.deep.equal(full);
    const confirmed = { session, number: 5, answeredBelow: 5 };
    expect(await write(confirmed)).to.have.property("kind", "put");
  });

  it("keeps only the revision of a result above resultBytesMax", async () => {
    await log.apply({ kind: "settingsChange", settings: { resultBytesMax: 100 } });
    await log.apply(put("k", "v".repeat(100)));
    const read = putWith("k", "w", { wantPrevious: true });
    const around = { session, number: 1 };
    expect(await log.apply(read, around)).to.have.nested.property("previous.version", 1);
    expect(await log.apply(read, around)).to.deep.equal({ kind: "notKept", revision: 3 });
    const behind = { session, number: 2, predecessor: 1 };
    expect(await log.apply(put("k", "x"), behind)).to.have.property("kind", "put");
  });

  it("keeps results only while all sessions are within allResultBytesMax, also after a restart", async () => {
    await log.apply({ kind: "settingsChange", settings: { allResultBytesMax: 200 } });
    await log.apply(put("k", "v".repeat(100)));
    // One result with this value of 100 bytes fits into the limit, but two do not.
    const reading = txn([], [get("k")]);
    const other = await log.openSession();
    await log.apply(reading, { session, number: 1 });
    expect(await kindOfRetry(reading, { session: other, number: 1 })).to.equal("notKept");
    expect(await log.apply(reading, { session, number: 1 })).to.have.property("kind", "txn");
    await log.restart();
    expect(await kindOfRetry(reading, { session: other, number: 2 })).to.equal("notKept");
    await log.apply({ kind: "sessionClose" }, { session });
    expect(await kindOfRetry(reading, { session: other, number: 3 })).to.equal("txn");
  });

  for (const restarted of [false, true]) {
    const when = restarted ? "after a restart" : "without a restart";

    it(`F1: frees exactly its own result bytes when it is closed, ${when}`, async () => {
      await log.apply(put("k", "v".repeat(1_000)));
      await log.apply({ kind: "settingsChange", settings: { allResultBytesMax: 2_500 } });
      const [closed, third] = [await log.openSession(), await log.openSession()];
      const reading = txn([], [get("k")]);
      for (const one of [session, closed]) await log.apply(reading, { session: one, number: 1 });
      if (restarted) await log.restart();
      await log.apply({ kind: "sessionClose" }, { session: closed });
      // Two results of about 1,000 bytes fit, and the session that stays open holds one of them.
      expect(await kindOfRetry(reading, { session: third, number: 1 })).to.equal("txn");
      expect(await kindOfRetry(reading, { session: third, number: 2 })).to.equal("notKept");
    });

    it(`F1: frees exactly its own slots when it is closed, ${when}`, async () => {
      await log.apply({ kind: "settingsChange", settings: { allResultsMax: 10, sessionsMax: 10 } });
      const [closed, third] = [await log.openSession(), await log.openSession()];
      await write({ session, number: 4 });
      await write({ session: closed, number: 5 });
      if (restarted) await log.restart();
      await log.apply({ kind: "sessionClose" }, { session: closed });
      // The session that stays open uses 4 slots, which leaves 10 - 4 = 6.
      expect(await write({ session: third, number: 7 })).to.deep.equal(
        refusal("OVERLOADED", { allResultsMax: 10 }),
      );
      expect(await write({ session: third, number: 6 })).to.have.property("kind", "put");
    });
  }

  it("gives SESSION_EXPIRED if it was never opened, was closed, or has expired", async () => {
    const expired = (id: number): unknown => refusal("SESSION_EXPIRED", { session: id });
    expect(await write({ session: UNKNOWN_ID, number: 1 })).to.deep.equal(expired(UNKNOWN_ID));
    // A command without an envelope has the session 0.
    expect(await log.apply({ kind: "sessionKeepAlive" })).to.deep.equal(expired(0));
    expect(await log.apply({ kind: "sessionClose" })).to.deep.equal(expired(0));
    expect(await log.apply({ kind: "sessionKeepAlive" }, { session })).to.deep.equal({
      kind: "sessionKeepAlive",
      ttlMs: 10_000,
    });
    const closed = await log.openSession();
    expect(await log.apply({ kind: "sessionClose" }, { session: closed, number: 1 })).to.deep.equal({
      kind: "sessionClose",
    });
    expect(await write({ session: closed, number: 1 })).to.deep.equal(expired(closed));
    await log.apply({ kind: "clock" }, { stampMs: 10_000 });
    expect(await write({ session, number: 1 })).to.deep.equal(expired(session));
    expect([log.machine.sessionsCount, log.store.get(bytes("k"))]).to.deep.equal([0, null]);
  });

  it("F5: is renewed by each command, even a retry, and otherwise expires at a clock entry", async () => {
    // The TTL is 10,000 ms, so the three renewals move the deadline to 16,000, 25,000 and 34,999.
    const clockAt = (stampMs: number): Promise<CommandResult> => log.apply({ kind: "clock" }, { stampMs });
    await write({ session, number: 1, stampMs: 6_000 });
    expect(await clockAt(12_000)).to.have.deep.property("sessions", []);
    await write({ session, number: 1, stampMs: 15_000 });
    expect(await clockAt(24_000)).to.have.deep.property("sessions", []);
    await log.apply({ kind: "sessionKeepAlive" }, { session, stampMs: 24_999 });
    expect(await clockAt(34_998)).to.have.deep.property("sessions", []);
    expect(await clockAt(34_999)).to.have.deep.property("sessions", [session]);
  });

  it("F2: an entry with an unknown session still advances the applied index", async () => {
    const { index } = log.store.applied;
    await write({ session: UNKNOWN_ID, number: 1 });
    expect(log.store.applied.index).to.equal(index + 1);
  });

  it("cannot be opened beyond sessionsMax", async () => {
    await log.apply({ kind: "settingsChange", settings: { sessionsMax: 1 } });
    expect(await log.apply({ kind: "sessionOpen", ttlMs: 1 })).to.deep.equal(
      refusal("OVERLOADED", { sessionsMax: 1 }),
    );
    await log.apply({ kind: "sessionClose" }, { session });
    // A session's id is the index of its entry, and this is the fifth.
    expect(await log.apply({ kind: "sessionOpen", ttlMs: 1 })).to.have.property("session", 5);
  });
});
