import { put } from "@raftkv/client";
import type { Client, Leadership, Lock, RaftKvError } from "@raftkv/client";
import { codeOf, until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import { expect } from "chai";
import { alone, warningsOf } from "../support/simulated.js";

const TTL = { ttlSeconds: 3 };
/** A renewal is sent every second, and its reply takes a moment. */
const RENEWAL_MS = 1_200;

const inLine = (client: Client, name: string, count: number) =>
  until(`${count} are in line`, async () => (await client.count({ prefix: `${name}/` })) === count);

describe("a holder whose key is gone (C23)", () => {
  const accidents: Record<string, (client: Client, key: string) => Promise<unknown>> = {
    "deleted with its prefix": (client) => client.delete({ prefix: "cart/" }),
    "overwritten without its lease": (client, key) => client.put(key, "data"),
    "given a time to live": (client, key) => client.touch(key, { ttlSeconds: 600 }),
  };
  for (const [name, accident] of Object.entries(accidents))
    it(`is told with its next renewal if the key is ${name}, and the next waiter goes on`, () =>
      alone(async (root) => {
        const client = root.namespace("shop/");
        const [first, other] = [await client.lock("cart", TTL), await client.lock("other", TTL)];
        const second = client.lock("cart", TTL);
        await inLine(client, "cart", 2);
        await pause(5_000);
        expect(first.signal.aborted).to.equal(false);
        await accident(client, first.key);
        await pause(RENEWAL_MS);
        expect(first.signal.reason).to.include({ code: "LEASE_NOT_FOUND" });
        expect((first.signal.reason as RaftKvError).message).to.contain(first.key);
        expect([first.remainingMs, other.signal.aborted]).to.deep.equal([0, false]);
        await first.release();
        expect((await second).token).to.be.above(first.token);
      }));

  it("cannot proclaim itself back to the head of the line", () =>
    alone(async (client) => {
      const [old, next] = [client.election("e"), client.election("e")];
      const { key } = await old.campaign("old");
      await client.put(key, "data");
      await next.campaign("next");
      expect(await codeOf(old.proclaim("back"))).to.equal("LEASE_NOT_FOUND");
      expect((await old.leader())?.text()).to.equal("next");
    }));
});

describe("a waiter whose key sorts before those of older entries (C22)", () => {
  it("still waits for the holder after the entry between them has left", () =>
    alone(async (client) => {
      // etcd's clients do not pad the lease's id, so their keys sort after this client's.
      const enter = async (): Promise<string> => {
        const lease = await client.lease({ ttlSeconds: 600 });
        const key = `m/${lease.id.toString(16)}`;
        await client.put(key, "", { lease });
        return key;
      };
      const holder = await enter();
      const between = await enter();
      let isHeld = false;
      const taken = client.lock("m").then(() => (isHeld = true));
      await inLine(client, "m", 3);
      await pause(RENEWAL_MS);
      await client.delete(between);
      await pause(RENEWAL_MS);
      expect(isHeld).to.equal(false);
      await client.delete(holder);
      await taken;
    }));
});

describe("data under a lock's name (C22)", () => {
  it("is no entry, whatever it is called and whichever lease it has", () =>
    alone(async (client) => {
      const lease = await client.lease({ ttlSeconds: 600 });
      await client.put("m/20260131094107", "");
      await client.put("m/00000000000abc", "", { lease });
      await client.put("m/ff", "", { ttlSeconds: 600 });
      await client.put(Uint8Array.of(...Buffer.from("m/5"), 0xff), "");
      await client.lock("m/nested");
      expect(await client.election("m").leader()).to.equal(null);
      expect(await client.lock("m", { wait: false })).to.not.equal(null);
      expect(await client.lock("m", { wait: false })).to.equal(null);
    }));

  it("is left alone if it has the name that a candidate would take", () =>
    alone(async (client) => {
      const { id } = await client.lease({ ttlSeconds: 600 });
      const keys = Array.from({ length: 9 }, (_, at) => `m/${(id + at).toString(16).padStart(14, "0")}`);
      await client
        .txn()
        .then(...keys.map((key) => put(key, "data")))
        .commit();
      await client.withLock("m", ({ key }) => expect(keys).to.not.include(key));
      const { entries } = await client.getRange({ prefix: "m/" });
      expect(entries.map((kv) => `${kv.key}=${kv.text()}`)).to.deep.equal(keys.map((key) => `${key}=data`));
    }));

  for (const hasWaited of [false, true])
    it(`does not hide a client's own hold from its next search (after a wait: ${hasWaited})`, () =>
      alone(async (client, cluster) => {
        await Promise.all(Array.from({ length: 40 }, (_, at) => client.put(`m/${at * 1000 + 1000}`, "")));
        const earlier = hasWaited ? await (await cluster.connect()).lock("m") : null;
        const waiter = client.lock("m");
        await inLine(client, "m", hasWaited ? 42 : 41);
        await earlier?.release();
        await waiter;
        expect(await client.lock("m", { wait: false })).to.equal(null);
        expect(await codeOf(client.lock("m", { timeoutMs: 2_000 }))).to.equal("TIMEOUT");
      }));

  it("hides no holder of etcd's recipe, also once the client remembers the data", () =>
    alone(async (client) => {
      await Promise.all(Array.from({ length: 300 }, (_, at) => client.put(`m/${at * 1000 + 1000}`, "")));
      await client.withLock("m", () => {});
      const lease = await client.lease({ ttlSeconds: 600 });
      await client.put(`m/${lease.id.toString(16)}`, "", { lease });
      expect(await client.lock("m", { wait: false })).to.equal(null);
      expect(await codeOf(client.lock("m", { timeoutMs: 2_000 }))).to.equal("TIMEOUT");
      const waiter = client.lock("m");
      await inLine(client, "m", 302);
      await lease.revoke();
      await waiter;
    }));
});

describe("a long line", () => {
  it("serves bursts of several clients one at a time, in the order of their tokens (C22)", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const clients = [await cluster.connect(), await cluster.connect(), await cluster.connect()];
      const random = cluster.world.random.fork();
      const tokens: number[] = [];
      let holder: Lock | null = null;
      const work = async (lock: Lock): Promise<void> => {
        expect(holder).to.equal(null);
        holder = lock;
        tokens.push(lock.token);
        await pause(1);
        holder = null;
      };
      // Some waiters leave from the middle of the line.
      const ask = (): Promise<string> => {
        const timeoutMs = random.chance(0.2) ? random.between(1, 300) : undefined;
        return random
          .pick(clients)
          .withLock("l", work, { timeoutMs })
          .then(
            () => "held",
            ({ code }: RaftKvError) => code,
          );
      };
      const outcomes = await Promise.all(Array.from({ length: 120 }, ask));
      expect(outcomes.filter((outcome) => outcome !== "TIMEOUT")).to.deep.equal(tokens.map(() => "held"));
      expect(tokens)
        .to.have.length.above(60)
        .and.deep.equal(tokens.toSorted((a, b) => a - b));
    }));

  it("warns once of a long wait for a lock, with the holder's key, and never of a wait for an election", () =>
    alone(async (client, cluster) => {
      const warnings = warningsOf(cluster);
      const { key } = await client.lock("l");
      await client.election("e").campaign();
      const waits = [client.lock("l"), client.lock("l"), client.election("e").campaign()];
      for (const wait of waits) wait.catch(() => {});
      await pause(15_000);
      expect(warnings).to.deep.equal([]);
      await pause(60_000);
      expect(warnings).to.have.length(1);
      expect(warnings[0]).to.contain(key).and.contain("not re-entrant");
    }));
});

describe("a waiter in an outage", () => {
  it("keeps its place if the cluster still has its lease", () =>
    alone(async (client, cluster) => {
      const lease = await client.lease({ ttlSeconds: 600 });
      await client.put(`l/${lease.id.toString(16)}`, "", { lease });
      const waiter = client.lock("l", TTL);
      await inLine(client, "l", 2);
      const { revision } = await client.put("before", "");
      await cluster.stop("n1");
      await pause(20_000);
      await cluster.start();
      await lease.revoke();
      expect((await waiter).token).to.be.below(revision);
    }));
});

describe("election.run", () => {
  /** Starts a run whose task lasts until 100 ms after its signal has aborted. */
  function start(client: Client, value: string, log: string[]) {
    const [election, stop, terms] = [client.election("e", TTL), new AbortController(), [] as Leadership[]];
    const task = async (leadership: Leadership): Promise<void> => {
      terms.push(leadership);
      log.push(`${value} begins`);
      await until("its end", () => leadership.signal.aborted);
      await pause(100);
      log.push(`${value} ends`);
      leadership.signal.throwIfAborted();
    };
    return { election, stop, terms, run: election.run(value, task, { signal: stop.signal }) };
  }

  it("leads again after an outage and after its key is deleted, and hands over only after its task", () =>
    alone(async (client, cluster) => {
      const log: string[] = [];
      const a = start(client, "a", log);
      await until("it leads", () => a.terms.length === 1);
      await cluster.stop("n1");
      await until("it has stopped", () => log.length === 2);
      await cluster.start();
      await until("it leads again", () => a.terms.length === 2);
      await client.delete({ prefix: "e/" });
      await until("it leads a third time", () => a.terms.length === 3);
      const b = start(client, "b", log);
      await inLine(client, "e", 2);
      a.stop.abort();
      await a.run;
      await until("the other leads", () => b.terms.length === 1);
      expect(log.slice(4)).to.deep.equal(["a begins", "a ends", "b begins"]);
      b.stop.abort();
      await b.run;
      expect(await client.leases()).to.deep.equal([]);
    }));

  for (const how of ["resign", "close"] as const)
    it(`ends its task's signal and resolves after ${how}(), whether it leads or waits`, () =>
      alone(async (client) => {
        const leader = start(client, "a", []);
        await until("it leads", () => leader.terms.length === 1);
        const waiter = start(client, "b", []);
        await inLine(client, "e", 2);
        if (how === "close") await client.close();
        else for (const { election } of [waiter, leader]) await election.resign();
        expect(leader.terms[0]?.signal.aborted).to.equal(true);
        await Promise.all([leader.run, waiter.run]);
        expect([leader.terms.length, waiter.terms.length]).to.deep.equal([1, 0]);
      }));

  it("keeps leading after its task has returned, and resigns with the error of a task that throws", () =>
    alone(async (client) => {
      const election = client.election("e", TTL);
      let runs = 0;
      const run = election.run("a", () => (runs += 1));
      await pause(10_000);
      expect([runs, (await election.leader())?.text()]).to.deep.equal([1, "a"]);
      expect(await codeOf(election.campaign())).to.equal("INVALID_ARGUMENT");
      await election.resign();
      await run;
      const error = new Error("a bug");
      expect(
        await election.run("a", () => Promise.reject(error)).catch((thrown: unknown) => thrown),
      ).to.equal(error);
      expect(await election.leader()).to.equal(null);
    }));

  it("warns of a task that ignores its signal", () =>
    alone(async (client, cluster) => {
      const warnings = warningsOf(cluster);
      void client.election("e", TTL).run("a", () => new Promise(() => {}));
      await pause(60_000);
      expect(warnings).to.deep.equal([]);
      await client.delete({ prefix: "e/" });
      await pause(60_000);
      expect(warnings).to.have.length(1);
    }));

  it("leaves the signal of campaign() alone when the leader resigns", () =>
    alone(async (client) => {
      const election = client.election("e", TTL);
      const { signal } = await election.campaign();
      await election.resign();
      await pause(10_000);
      expect(signal.aborted).to.equal(false);
    }));
});
