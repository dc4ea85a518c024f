// A "run" is one execution of a transaction's body, and it "loses" if its commit meets a conflict. Within one client,
// the losers on a key wait in line, and the one that "has the turn" runs next. See src/recipes/key-turns.ts.
import type { Client, RequestOptions, Stm } from "@raftkv/client";
import { clock, closeWithTest, until } from "@raftkv/kit";
import { Op } from "@raftkv/protocol";
import { delay } from "@raftkv/base/timers";
import { expect } from "chai";
import { fakeCluster } from "../support/fake-cluster.js";
import { holdBack } from "../support/held-requests.js";
import type { HeldRequests } from "../support/held-requests.js";
import { failure, withFakeNodes } from "../support/help.js";

/** A timeout that no test reaches. */
const PATIENT = { timeoutMs: 600_000 };

function times<T>(count: number, make: (at: number) => T): T[] {
  return Array.from({ length: count }, (_, at) => make(at));
}

async function add(tx: Stm, key: string, amount = 1): Promise<void> {
  tx.put(key, String(Number((await tx.get(key))?.text() ?? 0) + amount));
}

/** Turns the random backoff after a lost run off, until the test ends. */
function turnBackoffOff(): void {
  const { random } = Math;
  closeWithTest({ close: () => (Math.random = random) });
  Math.random = () => 0;
}

/** Returns true if the transaction commits, and false if it fails, which it may only do with TIMEOUT. */
async function commitsInTime(transaction: Promise<void>): Promise<boolean> {
  try {
    await transaction;
    return true;
  } catch {
    await failure(transaction, "TIMEOUT");
    return false;
  }
}

/** Returns a client of a new fake cluster, and transactions that each add 1 to a key. */
async function setUp() {
  const cluster = await fakeCluster();
  const client = await cluster.connect(PATIENT);
  const tally = { runs: 0 };
  const numberAt = async (key: string): Promise<number> => Number((await client.get(key))?.text() ?? 0);

  /** Counts its runs in `tally`. */
  function increment(by: Client, key: string): Promise<void> {
    return by.stm((tx) => {
      tally.runs += 1;
      return add(tx, key);
    });
  }

  /** Loses its first run, so that it must wait for the turn. It counts its runs in `tally`. */
  function loseOnce(key: string, options: RequestOptions = {}): Promise<void> {
    let hasLost = false;
    return client.stm(async (tx) => {
      tally.runs += 1;
      await add(tx, key);
      if (!hasLost) cluster.state.put(key, String(await numberAt(key)));
      hasLost = true;
    }, options);
  }

  /** Loses its first run. Its second run has the turn, and calls `inTurn`. */
  function withTurn(key: string, inTurn: () => Promise<unknown>): Promise<void> {
    let run = 0;
    return client.stm(async (tx) => {
      run += 1;
      await add(tx, key);
      if (run === 1) cluster.state.put(key, "0");
      if (run === 2) await inTurn();
    });
  }

  return { client, cluster, increment, loseOnce, numberAt, tally, withTurn };
}

describe("client.stm under contention", () => {
  withFakeNodes();

  for (const count of [30, 100]) {
    it(`${count} increments in one client and its namespaces take about two runs each`, async () => {
      const { client, increment, numberAt, tally } = await setUp();
      await Promise.all(
        times(count, (at) =>
          at % 2 === 0 ? increment(client, "n/k") : increment(client.namespace("n/"), "k"),
        ),
      );
      expect(await numberAt("n/k")).to.equal(count);
      expect(tally.runs).to.be.at.most(3 * count);
    });
  }

  it("100 increments in four clients take at most five runs each on average", async () => {
    const { cluster, increment, numberAt, tally } = await setUp();
    const clients = await Promise.all(times(4, () => cluster.connect(PATIENT)));
    await Promise.all(clients.flatMap((one) => times(25, () => increment(one, "k"))));
    expect(await numberAt("k")).to.equal(100);
    expect(tally.runs).to.be.at.most(5 * 100);
  });

  it("transfers between overlapping pairs of keys all commit", async () => {
    const { client, numberAt, tally } = await setUp();
    const transfer = (from: string, to: string): Promise<void> =>
      client.stm(async (tx) => {
        tally.runs += 1;
        await add(tx, from, -1);
        await add(tx, to, 1);
      });
    const inAllSixDirections = () => [
      transfer("a", "b"),
      transfer("b", "a"),
      transfer("c", "a"),
      transfer("a", "c"),
      transfer("b", "c"),
      transfer("c", "b"),
    ];
    await Promise.all(times(5, inAllSixDirections).flat());
    expect(await Promise.all(["a", "b", "c"].map(numberAt))).to.deep.equal([0, 0, 0]);
    expect(tally.runs).to.be.at.most(4 * 30);
  });

  it("a run that has the turn commits, even if it updates other keys than the run before", async () => {
    const { client, cluster, numberAt } = await setUp();
    let runs = 0;
    await client.stm(async (tx) => {
      runs += 1;
      await add(tx, runs === 1 ? "a" : "b");
      if (runs === 1) cluster.state.put("a", "0");
    });
    expect(runs).to.equal(2);
    expect(await numberAt("b")).to.equal(1);
  });

  it("a body that has the turn may await a transaction that waits for the same key", async () => {
    const { loseOnce, numberAt, withTurn } = await setUp();
    await withTurn("a", () => loseOnce("a"));
    expect(await numberAt("a")).to.equal(2);
  });

  it("two bodies may each await a transaction that waits for the other's key", async () => {
    const { loseOnce, numberAt, withTurn } = await setUp();
    let inTurn = 0;
    const cross = (own: string, other: string): Promise<void> =>
      withTurn(own, async () => {
        inTurn += 1;
        await until("both have their turn", () => inTurn === 2);
        await loseOnce(other);
      });
    await Promise.all([cross("a", "b"), cross("b", "a")]);
    expect([await numberAt("a"), await numberAt("b")]).to.deep.equal([2, 2]);
  });

  it("a slow transaction is not starved by a series of quick ones", async () => {
    const { client, increment } = await setUp();
    let isDone = false;
    const incrementUntilDone = async (): Promise<void> => {
      for (;;) {
        await increment(client, "k");
        if (isDone) return;
      }
    };
    const quickOnes = incrementUntilDone();
    await client.stm(async (tx) => {
      await add(tx, "k");
      // The quick transactions would commit several times during these reads if they did not give way.
      for (let reads = 0; reads < 8; reads += 1) await client.get("other");
    });
    isDone = true;
    await quickOnes;
  });

  it("a body that throws in its turn hands the turn on", async () => {
    const { loseOnce, numberAt, withTurn } = await setUp();
    const error = new Error("sold out");
    const thrown = await withTurn("k", () => Promise.reject(error)).catch((caught: unknown) => caught);
    expect(thrown).to.equal(error);
    await loseOnce("k");
    expect(await numberAt("k")).to.equal(1);
  });

  describe("when the losers no longer write the key that they lost", () => {
    // Without the random backoff, all losers are in line before the first has run again.
    beforeEach(turnBackoffOff);

    type Step = (tx: Stm, at: number) => unknown;

    /**
     * Lets 60 transactions compete to create one key, and asserts that the losers run again concurrently. A run ends
     * with `ifFree` or `ifTaken`, depending on what it has read. Returns how many transactions committed.
     */
    async function compete(ifTaken: Step, { ifFree = ifTaken } = {}): Promise<number> {
      const { client, tally } = await setUp();
      let reading = 0;
      let mostReading = 0;
      const claim = (at: number): Promise<unknown> =>
        client.stm(async (tx) => {
          tally.runs += 1;
          reading += 1;
          const isTaken = (await tx.get("k")) !== null;
          if (isTaken) mostReading = Math.max(mostReading, reading);
          reading -= 1;
          if (!isTaken) tx.put("k", "mine");
          await (isTaken ? ifTaken(tx, at) : ifFree(tx, at));
        });
      const outcomes = await Promise.allSettled(times(60, claim));
      expect((await client.get("k"))?.version).to.equal(1);
      expect(mostReading).to.be.at.least(8);
      expect(tally.runs).to.be.at.most(2 * 60);
      return outcomes.filter(({ status }) => status === "fulfilled").length;
    }

    it("losers that write nothing run concurrently", async () => {
      expect(await compete(() => {})).to.equal(60);
    });

    it("losers that put a key of their own run concurrently", async () => {
      expect(await compete((tx, at) => tx.put(`own/${at}`, "v"))).to.equal(60);
    });

    it("losers that raise a key of their own run concurrently", async () => {
      expect(await compete((tx, at) => add(tx, `own/${at}`))).to.equal(60);
    });

    it("losers that throw run concurrently", async () => {
      const putAndThrow: Step = (tx) => {
        tx.put("k", "late");
        return Promise.reject(new Error("sold out"));
      };
      expect(await compete(putAndThrow, { ifFree: () => {} })).to.equal(1);
    });

    it("losers that still write the key keep taking turns", async () => {
      const { client, numberAt, tally } = await setUp();
      const addIfFirstOrEven = (at: number): Promise<void> =>
        client.stm(async (tx) => {
          tally.runs += 1;
          if ((await tx.get("k")) === null || at % 2 === 0) await add(tx, "k");
        });
      await Promise.all(times(60, addIfFirstOrEven));
      expect(await numberAt("k")).to.equal(30);
      expect(tally.runs).to.be.at.most(4 * 60);
    });
  });

  describe("when the commit of the transaction that has the turn gets no reply", () => {
    /** Adds a `holder` to the setup: a transaction that has the turn on "k", and whose commit is lost. */
    async function setUpStuckHolder() {
      const scene = await setUp();
      const { client, cluster, withTurn } = scene;
      turnBackoffOff();
      const serve = cluster.state.script();
      let isCommitLost = false;
      function dropOneRequest(): null {
        cluster.leader.script = serve;
        isCommitLost = true;
        return null;
      }
      const holder = withTurn("k", async () => (cluster.leader.script = dropOneRequest));
      holder.catch(() => {});
      // A body may keep its turn four times as long as its last run took. The first run seems to take 2 s, so the
      // holder keeps its turn throughout the test.
      clock.nowMs += 2_000;
      await until("the commit is lost", () => isCommitLost);

      async function untilLoserWaits(): Promise<void> {
        // The holder and the loser have each lost a run, which is a read and a commit. The holder has read once more.
        await until("it has lost", () => cluster.state.done.length >= 2 + 2 + 1);
        await client.get("k");
      }
      return { ...scene, holder, untilLoserWaits };
    }

    it("a waiter with a shorter timeout commits without waiting for that reply", async () => {
      const { loseOnce, numberAt } = await setUpStuckHolder();
      await commitsInTime(loseOnce("k", { timeoutMs: 400 }));
      expect(await numberAt("k")).to.equal(1);
    });

    it("the signal ends the wait", async () => {
      const { loseOnce, untilLoserWaits } = await setUpStuckHolder();
      const stop = new AbortController();
      const waiting = loseOnce("k", { signal: stop.signal }).catch((caught: unknown) => caught);
      await untilLoserWaits();
      stop.abort(new Error("no more"));
      expect(await waiting).to.equal(stop.signal.reason);
    });

    it("close() ends the wait with CLOSED, and the commit with OUTCOME_UNKNOWN (C4)", async () => {
      const { client, holder, loseOnce, tally, untilLoserWaits } = await setUpStuckHolder();
      const waiting = failure(loseOnce("k"), "CLOSED");
      await untilLoserWaits();
      await client.close();
      await Promise.all([waiting, failure(holder, "OUTCOME_UNKNOWN")]);
      expect(tally.runs).to.equal(1);
    });
  });

  describe("at its deadline (C1)", () => {
    /** Runs an increment whose commit is answered only after the deadline. */
    async function incrementAnsweredLate(
      scene: Awaited<ReturnType<typeof setUp>>,
      { beforeCommit = (): void => {}, timeoutMs = 100 } = {},
    ): Promise<void> {
      const { client, cluster } = scene;
      await client.put("session", "is open");
      const seen = { commits: null as HeldRequests | null, hasFailed: false };
      const body = async (tx: Stm): Promise<void> => {
        await add(tx, "k");
        beforeCommit();
        seen.commits = holdBack(cluster, Op.txn);
      };
      const transaction = client.stm(body, { timeoutMs });
      const deadlineMs = clock.nowMs + timeoutMs;
      transaction.catch(() => (seen.hasFailed = true));
      await until("the body has ended", () => seen.commits !== null || seen.hasFailed);
      if (seen.commits === null) return transaction;
      await seen.commits.arrived(1);
      await until("the deadline has passed", () => clock.nowMs > deadlineMs + 120);
      seen.commits.serve(1);
      return transaction;
    }

    it("waits for the answer to a commit that is under way, and succeeds with it", async () => {
      const scene = await setUp();
      await incrementAnsweredLate(scene);
      expect(await scene.numberAt("k")).to.equal(1);
    });

    it("ends with TIMEOUT when that answer is a conflict, and begins no other run", async () => {
      const scene = await setUp();
      const beforeCommit = (): void => scene.cluster.state.put("k", "7");
      await failure(incrementAnsweredLate(scene, { beforeCommit }), "TIMEOUT");
      expect(await scene.numberAt("k")).to.equal(7);
    });

    it("ends with OUTCOME_UNKNOWN when the commit gets no answer at all", async () => {
      const { client, cluster } = await setUp();
      await client.put("session", "is open");
      holdBack(cluster, Op.txn);
      const transaction = client.stm((tx) => tx.put("k", "1"), { timeoutMs: 50 });
      await failure(transaction, "OUTCOME_UNKNOWN");
    });

    it("applies exactly the transactions that did not end with TIMEOUT", async () => {
      const { client, numberAt } = await setUp();
      const addSlowly = async (tx: Stm): Promise<void> => {
        await add(tx, "k");
        await delay(10);
      };
      const outcomes = await Promise.all(
        times(40, () => commitsInTime(client.stm(addSlowly, { timeoutMs: 200 }))),
      );
      const committed = outcomes.filter(Boolean).length;
      expect(committed).to.be.below(40);
      expect(await numberAt("k")).to.equal(committed);
    });
  });
});
