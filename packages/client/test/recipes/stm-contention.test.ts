// A "run" is one execution of a transaction's body, and it "loses" if its commit meets a conflict. Within one client,
// the losers on a key wait in line, and the one that "has the turn" runs next. See src/recipes/key-turns.ts.
import { setTimeout as delay } from "node:timers/promises";
import type { Client, RequestOptions, Stm } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { Op } from "@raftkv/protocol";
import { expect } from "chai";
import { fakeCluster } from "../support/fake-cluster.js";
import type { FakeCluster } from "../support/fake-cluster.js";
import { holdBack } from "../support/held-requests.js";
import type { HeldRequests } from "../support/held-requests.js";
import { cleanUp, failure } from "../support/help.js";
import { hidePauses, skipTime } from "../support/steady-clock.js";

/** A timeout that no test reaches. */
const PATIENT = { timeoutMs: 600_000 };

describe("client.stm under contention", () => {
  let cluster: FakeCluster;
  let client: Client;
  let runs: number;

  beforeEach(async () => {
    cluster = await fakeCluster();
    client = await cluster.connect(PATIENT);
    runs = 0;
  });
  afterEach(cleanUp);

  const numberAt = async (key: string): Promise<number> => Number((await client.get(key))?.text() ?? 0);
  const times = <T>(count: number, make: (at: number) => T): T[] =>
    Array.from({ length: count }, (_, at) => make(at));

  async function add(tx: Stm, key: string, amount = 1): Promise<void> {
    tx.put(key, String(Number((await tx.get(key))?.text() ?? 0) + amount));
  }

  /** Adds 1 to a key in a transaction, and counts the runs. */
  function raise(by: Client, key: string, options: RequestOptions = {}): Promise<void> {
    return by.stm((tx) => {
      runs += 1;
      return add(tx, key);
    }, options);
  }

  /** Runs a transaction whose first run loses on `key`. Its second run has the turn, and calls `inTurn`. */
  function withTurn(key: string, inTurn: () => Promise<unknown>): Promise<void> {
    let run = 0;
    return client.stm(async (tx) => {
      run += 1;
      await add(tx, key);
      if (run === 1) cluster.state.put(key, "0");
      if (run === 2) await inTurn();
    });
  }

  /** Runs a transaction whose first run loses on `key`, so that it must wait for the turn. */
  function loser(key: string, options: RequestOptions = {}): Promise<void> {
    let hasLost = false;
    return client.stm(async (tx) => {
      runs += 1;
      await add(tx, key);
      if (!hasLost) cluster.state.put(key, String(await numberAt(key)));
      hasLost = true;
    }, options);
  }

  for (const count of [30, 100]) {
    it(`${count} increments in one client and its namespaces take about two runs each`, async () => {
      await Promise.all(
        times(count, (at) => (at % 2 === 0 ? raise(client, "n/k") : raise(client.namespace("n/"), "k"))),
      );
      expect(await numberAt("n/k")).to.equal(count);
      expect(runs).to.be.at.most(3 * count);
    });
  }

  it("100 increments in four clients take at most five runs each on average", async () => {
    const clients = await Promise.all(times(4, () => cluster.connect(PATIENT)));
    await Promise.all(clients.flatMap((one) => times(25, () => raise(one, "k"))));
    expect(await numberAt("k")).to.equal(100);
    expect(runs).to.be.at.most(500);
  });

  it("transfers between overlapping pairs of keys all commit", async () => {
    const keys = ["a", "b", "c"];
    const transfer = (at: number): Promise<void> =>
      client.stm(async (tx) => {
        runs += 1;
        await add(tx, keys[at % 3] as string, -1);
        await add(tx, keys[(at + 1 + (at % 2)) % 3] as string, 1);
      });
    await Promise.all(times(30, transfer));
    expect(await Promise.all(keys.map(numberAt))).to.deep.equal([0, 0, 0]);
    expect(runs).to.be.at.most(120);
  });

  it("a run that has the turn commits, even if it updates other keys than the run before", async () => {
    await client.stm(async (tx) => {
      await add(tx, (runs += 1) === 1 ? "a" : "b");
      if (runs === 1) cluster.state.put("a", "0");
    });
    expect([runs, await numberAt("b")]).to.deep.equal([2, 1]);
  });

  it("a body that has the turn may await a transaction that waits for the same key", async () => {
    await withTurn("a", () => loser("a"));
    expect(await numberAt("a")).to.equal(2);
  });

  it("two bodies may each await a transaction that waits for the other's key", async () => {
    let inTurn = 0;
    const cross = (own: string, other: string): Promise<void> =>
      withTurn(own, async () => {
        inTurn += 1;
        await until("both have their turn", () => inTurn === 2);
        await loser(other);
      });
    await Promise.all([cross("a", "b"), cross("b", "a")]);
    expect([await numberAt("a"), await numberAt("b")]).to.deep.equal([2, 2]);
  });

  it("a slow transaction is not starved by a series of quick ones", async () => {
    let isDone = false;
    const stream = async (): Promise<void> => {
      for (;;) {
        await raise(client, "k");
        if (isDone) return;
      }
    };
    const streaming = stream();
    await client.stm(async (tx) => {
      await add(tx, "k");
      // The quick transactions would commit several times during these reads if they did not give way.
      for (let reads = 0; reads < 8; reads += 1) await client.get("other");
    });
    isDone = true;
    await streaming;
  });

  it("a body that throws in its turn hands the turn on", async () => {
    const error = new Error("sold out");
    expect(await withTurn("k", () => Promise.reject(error)).catch((caught: unknown) => caught)).to.equal(
      error,
    );
    await loser("k");
    expect(await numberAt("k")).to.equal(1);
  });

  describe("when the losers no longer write the key that they lost", () => {
    const { random } = Math;
    // Without the random backoff, all losers are in line before the first has run again.
    beforeEach(() => void (Math.random = () => 0));
    afterEach(() => void (Math.random = random));

    const endings: Record<string, (tx: Stm, at: number) => unknown> = {
      "write nothing": () => {},
      "put a key of their own": (tx, at) => tx.put(`own/${at}`, "v"),
      "raise a key of their own": (tx, at) => add(tx, `own/${at}`),
      throw: (tx) => (tx.put("k", "late"), Promise.reject(new Error("sold out"))),
    };
    for (const [name, end] of Object.entries(endings)) {
      it(`losers that ${name} run concurrently`, async () => {
        const running = { now: 0, most: 0 };
        const claim = (at: number): Promise<unknown> =>
          client.stm(async (tx) => {
            runs += 1;
            running.now += 1;
            const isTaken = (await tx.get("k")) !== null;
            if (isTaken) running.most = Math.max(running.most, running.now);
            running.now -= 1;
            if (!isTaken) tx.put("k", "mine");
            if (isTaken || name !== "throw") await end(tx, at);
          });
        const outcomes = await Promise.allSettled(times(60, claim));
        expect(outcomes.filter(({ status }) => status === "fulfilled")).to.have.length(
          name === "throw" ? 1 : 60,
        );
        expect((await client.get("k"))?.version).to.equal(1);
        expect(running.most).to.be.at.least(8);
        expect(runs).to.be.at.most(120);
      });
    }

    it("losers that still write the key keep taking turns", async () => {
      const sometimes = (at: number): Promise<void> =>
        client.stm(async (tx) => {
          runs += 1;
          if ((await tx.get("k")) === null || at % 2 === 0) await add(tx, "k");
        });
      await Promise.all(times(60, sometimes));
      expect(await numberAt("k")).to.equal(30);
      expect(runs).to.be.at.most(4 * 60);
    });
  });

  describe("when the commit of the transaction that has the turn gets no reply", () => {
    const { random } = Math;
    let holder: Promise<void>;

    afterEach(() => void (Math.random = random));
    beforeEach(async () => {
      hidePauses();
      // A body may keep its turn four times as long as its last run took. `skipTime` makes the first run seem to take 2
      // s, so that a busy machine cannot cost the holder its turn. The random backoff after that run is turned off.
      Math.random = () => 0;
      const serve = cluster.state.script();
      let isCommitLost = false;
      holder = withTurn("k", async () => {
        cluster.leader.script = () => {
          cluster.leader.script = serve;
          isCommitLost = true;
          return null;
        };
      });
      skipTime(2_000);
      holder.catch(() => {});
      await until("the commit is lost", () => isCommitLost);
    });

    // Each lost run is a read and a commit, and the holder has read once more.
    const hasLost = (): boolean => cluster.state.done.length >= 5;

    it("a waiter with a shorter timeout commits without waiting for that reply", async () => {
      // A busy machine may need more time than the first try has.
      for (let timeoutMs = 400; timeoutMs < 20_000 && (await numberAt("k")) === 0; timeoutMs *= 2) {
        await loser("k", { timeoutMs }).catch((error: Error) => failure(Promise.reject(error), "TIMEOUT"));
      }
      expect(await numberAt("k")).to.equal(1);
    });

    it("the signal ends the wait", async () => {
      const stop = new AbortController();
      const waiting = loser("k", { signal: stop.signal }).catch((caught: unknown) => caught);
      await until("it has lost", hasLost);
      await client.get("k");
      stop.abort(new Error("no more"));
      expect(await waiting).to.equal(stop.signal.reason);
    });

    it("close() ends the wait with CLOSED, and the commit with OUTCOME_UNKNOWN (C4)", async () => {
      const waiting = failure(loser("k"), "CLOSED");
      await until("it has lost", hasLost);
      await client.get("k");
      await client.close();
      await Promise.all([waiting, failure(holder, "OUTCOME_UNKNOWN")]);
      expect(runs).to.equal(1);
    });
  });

  describe("at its deadline (C1)", () => {
    beforeEach(hidePauses);
    /**
     * Runs an increment whose commit is answered only after the deadline. `isBeaten` makes the commit conflict. If a
     * busy machine times out before the commit, this tries again with twice the timeout.
     */
    async function answeredLate(isBeaten: boolean, timeoutMs = 100): Promise<void> {
      await client.put("session", "is open");
      const seen = { commits: null as HeldRequests | null, isOver: false };
      const done = client.stm(
        async (tx) => {
          await add(tx, "k");
          if (isBeaten) cluster.state.put("k", "7");
          seen.commits = holdBack(cluster, Op.txn);
        },
        { timeoutMs },
      );
      const endMs = performance.now() + timeoutMs;
      done.catch(() => (seen.isOver = true));
      await until("the body has ended", () => seen.commits !== null || seen.isOver);
      if (seen.commits === null) return timeoutMs > 10_000 ? done : answeredLate(isBeaten, 2 * timeoutMs);
      await seen.commits.arrived(1);
      await until("the deadline has passed", () => performance.now() > endMs + 120);
      seen.commits.serve(1);
      return done;
    }

    it("waits for the answer to a commit that is under way, and succeeds with it", async () => {
      await answeredLate(false);
      expect(await numberAt("k")).to.equal(1);
    });

    it("ends with TIMEOUT when that answer is a conflict, and begins no other run", async () => {
      await failure(answeredLate(true), "TIMEOUT");
      expect(await numberAt("k")).to.equal(7);
    });

    it("ends with OUTCOME_UNKNOWN when the commit gets no answer at all", async () => {
      await client.put("session", "is open");
      holdBack(cluster, Op.txn);
      await failure(
        client.stm((tx) => tx.put("k", "1"), { timeoutMs: 50 }),
        "OUTCOME_UNKNOWN",
      );
    });

    it("applies exactly the transactions that did not end with TIMEOUT", async () => {
      const slow = (): Promise<boolean> =>
        client
          .stm(
            async (tx) => {
              await add(tx, "k");
              await delay(10);
            },
            { timeoutMs: 200 },
          )
          .then(
            () => true,
            (error: unknown) => failure(Promise.reject(error as Error), "TIMEOUT").then(() => false),
          );
      const written = (await Promise.all(times(40, slow))).filter(Boolean).length;
      expect(written).to.be.below(40);
      expect(await numberAt("k")).to.equal(written);
    });
  });
});
