// Each adapter is assigned to its library's own type here, so the build fails if the two disagree.
import { cronCoordinator, keyvStore, rateLimitStore, sessionStore } from "@raftkv/client/adapters";
import { closeWithTest, until } from "@raftkv/kit";
import { expect } from "chai";
import type { Options, Store } from "express-rate-limit";
import session from "express-session";
import { Keyv } from "keyv";
import type { KeyvStoreAdapter } from "keyv";
import type { RunCoordinator } from "node-cron";
import { all, numbers, realCluster } from "../support/real-cluster.js";

const HOUR_MS = 3_600_000;
const MAX_RANGE_DELETE_KEYS = 50;
const realNow = Date.now;

/** Stops `Date.now` at the given time until the test ends. */
function setClock(nowMs: number): void {
  Date.now = () => nowMs;
  closeWithTest({ close: async () => void (Date.now = realNow) });
}

describe("raftkv/adapters", () => {
  const real = realCluster({ nodes: 1, settings: { maxRangeDeleteKeys: MAX_RANGE_DELETE_KEYS } });
  // Each test has a key prefix of its own. A "copy" is one of several instances of a service that share the prefix.
  let prefix = "";
  let made = 0;
  beforeEach(() => void (prefix = `adapter-${(made += 1)}/`));
  const entries = async () => (await real.client.getRange({ prefix })).entries;
  const remainingMs = async () =>
    Promise.all((await entries()).map(async ({ key }) => (await real.client.timeToLive(key))?.remainingMs));

  it("refuses a missing client, prefix or library, and a misspelled option", () => {
    const { client } = real;
    const calls: [() => unknown, RegExp][] = [
      [() => keyvStore(Promise.resolve(client) as never, { prefix }), /connected client/],
      [() => cronCoordinator(client, undefined as never), /needs a prefix/],
      [() => rateLimitStore(client, { prefx: "a" } as never), /did you mean "prefix"/],
      [() => sessionStore(client, { prefix } as never), /needs the module express-session/],
      [() => sessionStore(client, { prefix, session, ttlSeconds: 0 }), /ttlSeconds is 0/],
    ];
    for (const [call, message] of calls)
      expect(call).to.throw(message).with.property("code", "INVALID_ARGUMENT");
  });

  describe("cronCoordinator", () => {
    it("lets one copy run a job, and keeps the claim for 15 minutes or the requested time if longer", async () => {
      const copies = numbers(0, 5).map((): RunCoordinator => cronCoordinator(real.client, { prefix }));
      const answers = await Promise.all(copies.map(async (copy) => copy.shouldRun("job:1", 30_000)));
      expect(answers.filter(Boolean)).to.have.length(1);
      expect(await copies[0]?.shouldRun("job:2", HOUR_MS)).to.equal(true);
      const [short, long] = await remainingMs();
      expect(short).to.be.within(800_000, 900_000);
      expect(long).to.be.above(HOUR_MS - 100_000);
    });
  });

  describe("rateLimitStore", () => {
    const START_MS = Math.floor(Date.now() / HOUR_MS) * HOUR_MS;
    beforeEach(() => setClock(START_MS));
    /** Returns one instance's store, which allows 2 hits an hour. `hit` counts a request and returns the total. */
    function copy(options: Partial<Options> = {}, client = real.client) {
      const store = rateLimitStore(client, { prefix }) satisfies Store;
      store.init({ windowMs: HOUR_MS, limit: 2, ...options });
      return Object.assign(store, { hit: async (caller = "a") => (await store.increment(caller)).totalHits });
    }
    /** Returns the stored count of each window and caller. */
    const counters = async () => (await entries()).map((kv) => Number(kv.text()));

    it("counts parallel hits of all copies together, whatever text names the caller", async () => {
      const [one, other] = [copy({ limit: 50 }), copy({ limit: 50 })];
      // This long name has lone surrogates and zero bytes.
      const caller = "\ud800\0".repeat(2_000);
      const hits = await Promise.all(numbers(0, 50).map((n) => (n % 2 ? one : other).hit(caller)));
      expect(hits).to.have.members(numbers(1, 51));
      expect(await one.get(caller)).to.deep.equal({ totalHits: 50, resetTime: new Date(START_MS + HOUR_MS) });
      expect(await one.get("nobody")).to.equal(undefined);
    });

    it("keeps a window's counter for a copy whose clock is late", async () => {
      const [early, late] = [copy(), copy()];
      setClock(START_MS + HOUR_MS - 1);
      await early.hit();
      // The counter outlives its window by a minute.
      expect((await remainingMs())[0]).to.be.within(20_000, 60_002);
      setClock(START_MS + HOUR_MS);
      expect(await early.hit()).to.equal(1);
      setClock(START_MS + HOUR_MS - 20_000);
      expect(await late.hit()).to.equal(2);
      await early.resetKey("a");
      expect(await counters()).to.deep.equal([]);
    });

    it("decrements only in the window of the hit, and neither creates a counter nor goes below zero", async () => {
      const [one, other] = [copy({ skipFailedRequests: true }), copy()];
      await one.hit();
      await one.decrement("never-seen");
      await one.decrement("a");
      await one.decrement("a");
      expect(await counters()).to.deep.equal([0]);

      await one.hit();
      setClock(START_MS + HOUR_MS);
      await other.hit();
      await one.decrement("a");
      expect(await counters()).to.deep.equal([1, 1]);
    });

    it("stops writing the hits of a caller that is over the limit, until another copy resets the caller", async () => {
      const store = copy();
      for (const expected of numbers(1, 20)) expect(await store.hit()).to.equal(expected);
      // The third hit was the first over the limit of 2, and the last to be written.
      expect(await counters()).to.deep.equal([3]);
      await copy().resetKey("a");
      await until("the caller is let in", async () => (await store.hit()) === 1);
    });

    it("writes every hit if hits can be taken back, or if the limit is computed or 0", async () => {
      const variants = [{ skipSuccessfulRequests: true }, { limit: () => 2 }, { limit: 0 }];
      for (const [at, options] of variants.entries()) {
        const store = copy(options);
        for (const _ of numbers(0, 5)) await store.hit(`caller-${at}`);
      }
      expect(await counters()).to.deep.equal([5, 5, 5]);
    });

    it("remembers 10,000 blocked callers, and fails for others if the cluster is out of reach", async () => {
      const down = () => Promise.reject(new Error("no cluster"));
      // This fake client reports a third hit for every caller, which is over the limit.
      const client = { txn: down, get: down, increment: async () => ({ value: 3 }) };
      const store = copy({}, client as never);
      for (const caller of numbers(0, 10_001)) await store.hit(String(caller));
      client.increment = down;
      const [forgotten, remembered] = ["0", "1"];
      expect(await store.hit(remembered)).to.equal(3 + 1);
      expect(await store.hit(forgotten).catch(({ message }) => message)).to.equal("no cluster");
    });
  });

  describe("keyvStore", () => {
    function cache(namespace: string, own = prefix): Keyv {
      const store: KeyvStoreAdapter = keyvStore(real.client, { prefix: own });
      return new Keyv({ store, namespace, throwOnErrors: true });
    }
    const contents = (keyv: Keyv) => all(keyv.iterator!(undefined));

    it("clears and lists only its namespace, beside longer namespaces, longer prefixes and a stream", async () => {
      const own = cache("a");
      const others = [
        cache("ab"),
        cache("a:b"),
        cache("a/b"),
        cache("a", `${prefix}a`),
        cache("a", `${prefix}a/`),
      ];
      for (const keyv of [own, ...others]) await keyv.set("key", 1);
      async function expectSetListedAndCleared(): Promise<void> {
        await own.set("key", 1);
        expect(await contents(own)).to.deep.equal([["key", 1]]);
        await own.clear();
        expect(await contents(own)).to.deep.equal([]);
      }
      await expectSetListedAndCleared();
      // The keys of the namespace "a" begin with "@a/", so this stream lies among them.
      const stream = real.client.stream(`${prefix}@a/events`);
      await stream.append([{ body: "kept" }]);
      await expectSetListedAndCleared();
      for (const keyv of others) expect(await keyv.get("key")).to.equal(1);
      expect(await all(stream.read())).to.have.length(1);
    });

    it("clears more keys than one deletion may remove", async () => {
      const keyv = cache("a");
      await keyv.setMany(numbers(0, MAX_RANGE_DELETE_KEYS + 1).map((n) => ({ key: String(n), value: n })));
      await keyv.clear();
      expect(await entries()).to.deep.equal([]);
    });

    it("accepts any text as a key", async () => {
      const keyv = cache("a");
      const keys = ["", "\ud800", "\ud801", `x\0${"0".repeat(16)}`, '"\\n', "日本"];
      expect(await keyv.setMany(keys.map((key) => ({ key, value: key })))).to.deep.equal(
        keys.map(() => true),
      );
      expect(await contents(keyv)).to.have.deep.members(keys.map((key) => [key, key]));
    });

    it("gives the key the value's TTL in milliseconds", async () => {
      const keyv = cache("a");
      await keyv.set("1", "x", 90_000);
      await keyv.set("2", "x");
      await keyv.set("3", "x", Infinity);
      await keyv.set("4", "x", -5);
      await until("the expired key is deleted", async () => (await entries()).length === 3);
      const [first, ...rest] = await remainingMs();
      expect(first).to.be.within(30_000, 90_000);
      expect(rest).to.deep.equal([null, null]);
      expect(await keyv.hasMany(["1", "2", "4"])).to.deep.equal([true, true, false]);
    });

    it("refuses a value that is not serialized, and leaves the client open when Keyv disconnects", async () => {
      const refused = keyvStore(real.client, { prefix }).set("key", Buffer.from([255]));
      expect(await refused.catch(({ code }) => code)).to.equal("INVALID_VALUE");
      await cache("a").disconnect();
      expect(await entries()).to.deep.equal([]);
    });
  });
});
