import { put } from "@raftkv/client";
import type { Client, Job, Stm } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";

const PATIENT = { limitMs: 1_000_000, everyMs: 500 };
const JOBS = 24;
/** Calls after which a handler may block: a read, a write, a transaction and a write that is refused. */
const CALLS: ((client: Client) => Promise<unknown>)[] = [
  (client) => client.get("config"),
  (client) => client.put("seen", ""),
  (client) => client.txn().then(put("seen", "")).commit(),
  (client) => client.put("seen", "", { lease: 999_999 }).catch(() => {}),
];

interface Scene {
  readonly client: Client;
  /** Simulates blocking the event loop for a random time below half of the TTL, and often for nearly that long. */
  readonly block: (ttlSeconds: number) => void;
  readonly random: SimulatedCluster["world"]["random"];
}

/** Returns a test body that runs `test` against a simulated cluster of three nodes. */
function blocking(test: (scene: Scene) => Promise<void>): () => Promise<void> {
  return () =>
    simulate({ nodes: 3 }, async (cluster) => {
      const random = cluster.world.random.fork();
      const block = (ttlSeconds: number): void => {
        const leastMsPerSecond = random.pick([1, 400]);
        cluster.driver.nowMs += ttlSeconds * random.between(leastMsPerSecond, 490);
      };
      await test({ client: await cluster.connect(), block, random });
    });
}

describe("code that blocks the event loop for longer than a lease's TTL", () => {
  it("finds its lock lost before it takes another step", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const lock = await (await cluster.connect()).lock("lock", { ttlSeconds: 2 });
      await pause(100);
      // Moving the client process's clock ahead simulates a blocked event loop.
      cluster.driver.nowMs += 2_500;
      await pause(1);
      expect(lock.signal.aborted).to.equal(true);
      expect(String(lock.signal.reason)).to.match(/event loop was blocked.*ttlSeconds/);
    }));

  it("is not blamed for a lease that an outage has ended", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const lock = await (await cluster.connect()).lock("lock", { ttlSeconds: 2 });
      cluster.kill("n1");
      await until("the lock is lost", () => lock.signal.aborted, PATIENT);
      expect(String(lock.signal.reason)).to.match(/not kept alive within its 2000 ms$/);
    }));
});

describe("code that blocks the event loop for less than half of a lease's TTL keeps the lease", () => {
  it("starts no handler that could block beyond the lease, until a renewal has succeeded (C15)", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const jobs = (await cluster.connect()).queue("jobs");
      for (const name of ["first", "second"]) await jobs.add(name);
      let runs = 0;
      function handler(): void {
        if (++runs > 1) return;
        cluster.kill("n1");
        cluster.driver.nowMs += 980;
      }
      jobs.work(handler, { concurrency: 2, ttlSeconds: 2, onError: () => undefined });
      await until("a handler has run", () => runs > 0);
      await pause(3_000);
      expect(runs).to.equal(1);
    }));

  for (const moment of ["at once", "after a read", "after the client's own call", "after a timer"])
    it(
      `runs each job once if its handler blocks ${moment} (C15)`,
      blocking(async ({ block, client, random }) => {
        const jobs = client.queue("jobs");
        const ttlSeconds = random.pick([2, 4]);
        await Promise.all(Array.from({ length: JOBS }, (_, at) => jobs.add(at)));
        const call = random.pick(CALLS);
        const runs: unknown[] = [];
        async function handler({ data }: Job, tx: Stm): Promise<void> {
          runs.push(data);
          if (moment === "after a read") await tx.get("read");
          if (moment === "after the client's own call") await call(client);
          if (moment === "after a timer") await pause(10);
          block(ttlSeconds);
          tx.put(`done/${Number(data)}`, "");
        }
        const codes: unknown[] = [];
        const onError = (error: unknown) => codes.push((error as { code?: unknown }).code);
        const workers = Array.from({ length: random.pick([1, 1, 3]) }, () =>
          jobs.work(handler, { concurrency: random.pick([2, 8, 16]), ttlSeconds, onError }),
        );
        await until("every job has begun", () => new Set(runs).size === JOBS, PATIENT);
        await Promise.all(workers.map((worker) => worker.close()));
        expect(codes).to.not.include("LEASE_NOT_FOUND");
        expect(runs).to.have.length(JOBS);
        expect(await client.count({ prefix: "done/" })).to.equal(JOBS);
      }),
    );

  it(
    "keeps a lock and a leadership",
    blocking(async ({ block, client }) => {
      const lock = await client.lock("lock", { ttlSeconds: 2 });
      const leadership = await client.election("election", { ttlSeconds: 2 }).campaign("me");
      for (let turns = 0; turns < 40; turns += 1) {
        block(2);
        await pause(1);
      }
      expect([lock.signal.aborted, leadership.signal.aborted]).to.deep.equal([false, false]);
      expect((await client.getRange({ prefix: "" })).entries).to.have.length(2);
    }),
  );

  it(
    "keeps a lock while many callers, resumed in order by one frame of replies, block one after another",
    blocking(async ({ block, client }) => {
      const lock = await client.lock("lock", { ttlSeconds: 2 });
      const callers = Array.from({ length: JOBS }, (_, at) => at);
      const order: number[] = [];
      const call = async (at: number): Promise<void> => {
        await client.put("seen", "");
        order.push(at);
        block(2);
      };
      await Promise.all(callers.map(call));
      await pause(100);
      expect(lock.signal.aborted).to.equal(false);
      expect(order).to.deep.equal(callers);
    }),
  );

  it(
    "does not return a lock whose caller aborted between the reply's arrival and its delivery",
    blocking(async ({ client }) => {
      await client.lock("other", { ttlSeconds: 60 });
      async function abortAfter(calls: number, giveUp: AbortController): Promise<void> {
        for (let at = 0; at < calls; at += 1) await (at < 2 ? client.put("k", "") : client.get("k"));
        giveUp.abort();
      }
      // Each round aborts one reply later, so one round aborts just before the lock's last reply is delivered.
      for (let calls = 1; calls <= 4; calls += 1) {
        const giveUp = new AbortController();
        const aborting = abortAfter(calls, giveUp);
        const { lock, cameAfterAbort } = await client.lock("lock", { signal: giveUp.signal }).then(
          (held) => ({ lock: held, cameAfterAbort: giveUp.signal.aborted }),
          () => ({ lock: null, cameAfterAbort: false }),
        );
        await Promise.all([aborting, lock?.release()]);
        expect(cameAfterAbort, `after ${calls} calls`).to.equal(false);
      }
    }),
  );

  it(
    "reports every answered call before its client has closed (C4)",
    blocking(async ({ client }) => {
      await client.lock("lock", { ttlSeconds: 60 });
      const order: string[] = [];
      // Both puts are answered in one frame. The first caller closes the client before the second has been resumed.
      const first = client.put("k", "").then(() => {
        const closed = client.close();
        client.put("k", "").catch(() => order.push("refused"));
        return closed;
      });
      await Promise.all([first, client.put("k", "").then(() => order.push("answered"))]);
      expect(order).to.deep.equal(["answered", "refused"]);
    }),
  );

  it(
    "keeps a stream consumer's lease through a long batch",
    blocking(async ({ block, client }) => {
      const stream = client.stream("events");
      await stream.append(Array.from({ length: 20 }, () => ({ body: "" })));
      const workers = new Set<number>();
      await stream.consume(
        "position",
        async ({ seq }, tx) => {
          block(3);
          if (seq < 19) return;
          // The position names the consumer's lease as its worker. `leaseStatus` throws if that lease has ended.
          const { worker } = JSON.parse((await tx.get("position"))?.text() ?? "") as { worker: number };
          await client.leaseStatus(worker);
          workers.add(worker);
        },
        { follow: false },
      );
      expect(workers.size).to.equal(1);
    }),
  );
});
