// After a conflict, `transact` backs off, queues for its "turn" behind the same client's transactions on the same keys,
// and runs its body again, until its time is up. The holder of a turn may "invite" those behind it to run early. An
// "urgent" transaction claims its keys, so that the client's other transactions wait for it.
import { mock } from "node:test";
import { failure, standIn, stopClock, stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { KeyTurns } from "../../dist/recipes/key-turns.js";
import { Attempt } from "../../dist/recipes/stm-attempt.js";
import { transact } from "../../dist/recipes/stm.js";
import { settle, track } from "../support/settle.js";

const TIMEOUT_MS = 1_000;
const OPTIONS = { timeoutMs: TIMEOUT_MS, requestMsMin: 0, signal: null };
const writing = (...keys: string[]) => new Map(keys.map((key) => [key, true]));

/** The first `conflicts` commits fail. `backoffShare` is the part of the longest backoff that chance picks. */
async function setUp({ conflicts = 1, backoffShare = 0 } = {}) {
  const timers = stopClock();
  const turns = new KeyTurns();
  let commits = 0;
  const commit = mock.method(Attempt.prototype, "commit", async () =>
    (commits += 1) > conflicts ? "committed" : "conflict",
  );
  mock.method(Math, "random", () => backoffShare);
  const context = { prefix: "", turns, closed: new AbortController().signal, requestTimeoutMs: TIMEOUT_MS };
  /** Starts a transaction that writes the keys a and b, and calls `duringRun` in each run. */
  function start(duringRun: () => unknown = () => {}, options: object = {}): Promise<void> {
    function body(tx: Attempt): void {
      tx.put("a", "1");
      tx.put("b", "1");
      duringRun();
    }
    return transact(standIn(context), body, { ...OPTIONS, ...options });
  }
  return { commit, start, timers, turns };
}

describe("transact", () => {
  const clock = stoppedClock();
  afterEach(() => mock.reset());

  it("runs again only while time is left, which may be counted from the first conflict", async () => {
    const { start } = await setUp({ conflicts: 20 });
    async function messageOf(runMs: number, options: object = {}): Promise<string> {
      return (await failure(start(() => (clock.nowMs += runMs), options))).message;
    }
    // The message counts the runs. Time is up after one whole timeout, or after two runs of 0.6 timeouts. If it is
    // counted from the first conflict, the first run is free.
    expect(await messageOf(TIMEOUT_MS)).to.include("other writers once");
    expect(await messageOf(0.6 * TIMEOUT_MS)).to.include("other writers 2 times");
    expect(await messageOf(0.6 * TIMEOUT_MS, { isTimedFromConflict: true })).to.include("3 times");
  });

  it("becomes urgent with its second conflict, and sets no timer for a negligible backoff", async () => {
    const { start, turns } = await setUp({ conflicts: 2 });
    const isUrgentByRun: boolean[] = [];
    track(start(() => isUrgentByRun.push(turns.isClaimed(writing("a")))));
    await settle();
    expect(isUrgentByRun).to.deep.equal([false, false, true]);
  });

  it("runs again without a commit if a run's snapshot was compacted", async () => {
    const { commit, start } = await setUp({ conflicts: 0 });
    const run = mock.method(Attempt.prototype, "run");
    run.mock.mockImplementationOnce(async () => null);
    await start();
    expect(run.mock.callCount()).to.equal(2);
    expect(commit.mock.callCount()).to.equal(1);
  });

  it("passes the caller's signal to the commit", async () => {
    const { commit, start } = await setUp({ conflicts: 0 });
    const { signal } = new AbortController();
    await start(() => {}, { signal });
    expect(commit.mock.calls[0]?.arguments[1]).to.include({ signal });
  });

  it("neither commits an update nor backs off if it was invited to run before its turn", async () => {
    const { commit, start, turns } = await setUp({ backoffShare: 0.5 });
    mock.method(Attempt.prototype, "updatedKeys", () => ["a"]);
    const holder = turns.join(writing("a"));
    // The first commit meets a conflict, so the transaction queues behind `holder`.
    const transaction = track(start());
    await settle();

    turns.inviteBehind(holder, new Map());
    await settle();
    expect(commit.mock.callCount(), "no commit but the first").to.equal(1);

    // No timer is fired, so a backoff would leave the transaction pending.
    turns.leave(holder);
    await settle();
    expect(transaction.state).to.equal("resolved");
  });

  describe("after half of its time in a line that has moved", () => {
    /** A reader keeps the key b throughout. At the key a, `holder` has taken over from an earlier transaction. */
    async function setUpMovedLine() {
      const { start, timers, turns } = await setUp();
      const reader = turns.join(new Map([["b", false]]));
      const earlier = turns.join(writing("a"));
      const holder = turns.join(writing("a"));
      const transaction = track(start());
      await settle();
      // The transaction has met a conflict and waits in line. The line moves, and then half of its time is over.
      turns.leave(earlier);
      timers.fire();
      await settle();
      expect(transaction.state).to.equal("pending");
      return { holder, reader, timers, transaction, turns };
    }

    it("runs when its turn comes", async () => {
      const { holder, reader, transaction, turns } = await setUpMovedLine();
      turns.leave(holder);
      turns.leave(reader);
      await settle();
      expect(transaction.state).to.equal("resolved");
    });

    it("runs when it is invited", async () => {
      const { holder, transaction, turns } = await setUpMovedLine();
      turns.inviteBehind(holder, new Map());
      await settle();
      expect(transaction.state).to.equal("resolved");
    });

    it("times out otherwise", async () => {
      const { timers, transaction } = await setUpMovedLine();
      timers.fire();
      await settle();
      expect(transaction.state).to.equal("TIMEOUT");
    });
  });
});
