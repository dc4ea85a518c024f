import type { Client, Lock } from "@raftkv/client";
import { codeOf, until } from "@raftkv/kit";
import { pause } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { alone, warningsOf } from "../support/simulated.js";

const TTL = { ttlSeconds: 4 };

describe("a release (C23)", () => {
  type Hold = (client: Client, work: (signal: AbortSignal) => unknown) => Promise<unknown>;
  const holds: Record<string, Hold> = {
    lock: async (client, work) => {
      const lock = await client.lock("l", TTL);
      await work(lock.signal);
      await lock.release();
    },
    campaign: async (client, work) => {
      const election = client.election("l", TTL);
      await work((await election.campaign()).signal);
      await election.resign();
      await election.resign();
    },
  };
  for (const [name, hold] of Object.entries(holds))
    for (const [blockedMs, isLost] of [
      [1_900, false],
      [5_000, true],
    ] as const)
      it(`${isLost ? "aborts and warns" : "is quiet"} if the work of ${name} has blocked for ${blockedMs} ms`, () =>
        alone(async (client, cluster) => {
          const [warnings, signals] = [warningsOf(cluster), [] as AbortSignal[]];
          await hold(client, (signal) => {
            signals.push(signal);
            cluster.driver.nowMs += blockedMs;
          });
          expect(signals[0]?.aborted).to.equal(isLost);
          expect(warnings.filter((text) => text.includes("was lost"))).to.have.length(Number(isLost));
        }));

  it("aborts and warns if somebody has revoked the lease", () =>
    alone(async (client, cluster) => {
      const warnings = warningsOf(cluster);
      const lock = await client.lock("l");
      await client.revokeLease((await client.get(lock.key))?.lease ?? 0);
      await lock.release();
      expect(lock.signal.reason).to.include({ code: "LEASE_NOT_FOUND" });
      expect(warnings).to.have.length(1);
    }));
});

describe("withLock (C23)", () => {
  const block = (cluster: SimulatedCluster, ms: number): void => void (cluster.driver.nowMs += ms);
  const LOSSES: Record<string, (client: Client, cluster: SimulatedCluster, lock: Lock) => unknown> = {
    "has blocked beyond the TTL": (_, cluster) => block(cluster, 15_000),
    "has lost its lease": async (client, _, { key }) =>
      client.revokeLease((await client.get(key))?.lease ?? 0),
    "has lost its key since the last renewal": (client, _, { key }) => client.delete(key),
    "has outlasted the TTL of a closed client": (client) => client.close().then(() => pause(15_000)),
  };
  for (const [what, lose] of Object.entries(LOSSES))
    it(`rejects with LOCK_LOST if its function ${what}`, () =>
      alone(async (client, cluster) => {
        expect(await codeOf(client.withLock("l", (lock) => lose(client, cluster, lock)))).to.equal(
          "LOCK_LOST",
        );
      }));

  it("rejects with its function's own error after a loss", () =>
    alone(async (client, cluster) => {
      const own = new Error("declined");
      const work = (): never => {
        block(cluster, 15_000);
        throw own;
      };
      expect(await client.withLock("l", work).catch((error: unknown) => error)).to.equal(own);
    }));

  for (const isWrapped of [false, true])
    it(`rejects with LOCK_LOST if its function throws the signal's reason${isWrapped ? " as a cause" : ""}`, () =>
      alone(async (client, cluster) => {
        const done = client.withLock("l", async ({ signal }) => {
          block(cluster, 15_000);
          await until("the loss is known", () => signal.aborted);
          throw isWrapped ? new Error("aborted", { cause: signal.reason }) : signal.reason;
        });
        expect(await done.catch((error: unknown) => error)).to.include({ code: "LOCK_LOST" });
      }));

  it("resolves if the lock has lasted, whoever releases it and whether or not that succeeds", () =>
    alone(async (client, cluster) => {
      expect(await client.withLock("a", () => (block(cluster, 2_000), 1))).to.equal(1);
      expect(await client.withLock("b", (lock) => lock.release().then(() => 2))).to.equal(2);
      const closing = await cluster.connect();
      expect(await closing.withLock("c", () => closing.close().then(() => 3))).to.equal(3);
      expect(await client.withLock("d", () => (cluster.cut("driver", "n1"), 4))).to.equal(4);
    }));
});

describe("a leader's task that ends with an error after its abort", () => {
  for (const isOwn of [true, false])
    it(isOwn ? "causes a warning" : "causes none if that error is the abort", () =>
      alone(async (client, cluster) => {
        const [warnings, stop] = [warningsOf(cluster), new AbortController()];
        const task = (): void => {
          stop.abort();
          throw isOwn ? new Error("the progress is not saved") : stop.signal.reason;
        };
        await client.election("e").run("", task, { signal: stop.signal });
        expect(warnings.map((text) => text.includes("is not saved"))).to.deep.equal(isOwn ? [true] : []);
      }),
    );
});

describe("a registration", () => {
  it("says once that its health function is always late", () =>
    alone(async (client, cluster) => {
      const warnings = warningsOf(cluster);
      await client.register("k", "", { ttlSeconds: 3, health: () => pause(1_500) });
      await pause(30_000);
      expect(warnings.map((text) => text.includes("takes more than 1000 ms"))).to.deep.equal([true]);
    }));
});

describe("a changed password", () => {
  async function logIn(admin: Client): Promise<void> {
    await admin.auth.addUser("root", "first");
    await admin.auth.grant("root", "root");
    await admin.auth.enable();
  }

  it("is tried ever more seldom by a registration, but at once by a single request (A7)", () =>
    alone(async (admin, cluster) => {
      await logIn(admin);
      const client = await cluster.connect({ user: "root", password: "first" });
      const watch = client.watch("other");
      await Promise.all([watch.started, client.register("k", "")]);
      await client.auth.setPassword("root", "second");
      await pause(60_000);
      const { text } = await cluster.page("n1", "/metrics");
      expect(Number(/code="LOGIN_FAILED".* (\d+)$/m.exec(text)?.[1])).to.be.within(2, 90);
      expect(watch.endReason).to.equal("failed");
      expect(await codeOf(client.get("k"))).to.equal("LOGIN_FAILED");
      await (await cluster.connect({ user: "root", password: "second" })).auth.setPassword("root", "first");
      await client.get("k");
      await until("the key is back", () => client.get("k"));
    }));

  it("is named once by the mirrors that wait for it, and refuses a new watch", () =>
    alone(async (admin, cluster) => {
      await logIn(admin);
      let password = "first";
      const client = await cluster.connect({ user: "root", password: () => password });
      const mirrors = [await client.mirror({ prefix: "a" }), await client.mirror({ prefix: "b" })];
      const warnings = warningsOf(cluster);
      await client.auth.setPassword("root", "second");
      await pause(30_000);
      expect(warnings.map((text) => text.includes("LOGIN_FAILED"))).to.deep.equal([true]);
      expect(mirrors.map(({ connected }) => connected)).to.deep.equal([false, false]);
      expect(await codeOf(client.watch("a").started)).to.equal("LOGIN_FAILED");
      password = "second";
      await until("they are back", () => mirrors.every(({ connected }) => connected));
    }));
});
