import type { Client, Lock, RaftKvError } from "@raftkv/client";
import { byTier, codeOf, until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import { expect } from "chai";
import { alone } from "../support/simulated.js";

/** A place is handed on within this much virtual time. */
const SETTLE_MS = 200;

interface Contender {
  readonly holders: number;
  lock: Lock | null;
  leave(): Promise<void>;
}

/** Asks for the lock, and resolves once the entry is in the line. */
async function join(client: Client, holders: number | undefined): Promise<Contender> {
  const before = await client.count({ prefix: "l/" });
  const stop = new AbortController();
  const waited = client.lock("l", { holders, signal: stop.signal, ttlSeconds: 600 }).then(
    (lock) => (contender.lock = lock),
    () => null,
  );
  const leave = async (): Promise<void> => {
    stop.abort();
    await (await waited)?.release();
  };
  const contender: Contender = { holders: holders ?? 1, lock: null, leave };
  await until("it has joined", async () => (await client.count({ prefix: "l/" })) > before);
  return contender;
}

async function lineOf(client: Client, numbers: readonly (number | undefined)[]): Promise<Contender[]> {
  const line = [];
  for (const holders of numbers) line.push(await join(client, holders));
  return line;
}

async function holding(line: readonly Contender[]): Promise<string> {
  await pause(SETTLE_MS);
  return line.map(({ lock }) => (lock === null ? "-" : "H")).join("");
}

const byTheRule = (line: readonly Contender[]): string =>
  line.map((_, at) => (line.slice(0, at + 1).every(({ holders }) => at < holders) ? "H" : "-")).join("");

describe("a lock with several holders (C32)", () => {
  it("hands on the place of any holder, in the order of the line", () =>
    alone(async (client) => {
      const line = await lineOf(client, [3, 3, 3, 3, 3, 3, 3]);
      for (const at of [2, 0, 1, 2]) {
        expect(await holding(line)).to.equal("HHH".padEnd(line.length, "-"));
        await line.splice(at, 1)[0]?.leave();
      }
      expect(await holding(line)).to.equal("HHH");
    }));

  for (const holders of [10, 12, 21])
    it(`has exactly ${holders} places, also at the second and third turn`, () =>
      alone(async (client) => {
        const line = await lineOf(client, [...Array<number>(holders + 2).fill(holders), Infinity]);
        for (let turn = 0; turn < 4; turn += 1) {
          expect(await holding(line)).to.equal("H".repeat(holders).padEnd(line.length, "-"));
          await line.splice(turn, 1)[0]?.leave();
        }
      }));

  it("hands on a place that is given up between two pages of a newcomer's search", () =>
    alone(async (client, cluster) => {
      // So many holders need two pages, and the youngest is on the first.
      const line = await lineOf(client, Array<number>(20).fill(20));
      const other = await cluster.connect();
      cluster.world.network.impair({
        from: cluster.driver.machine,
        to: cluster.machine("n1"),
        lane: null,
        delayMs: 20,
      });
      for (let afterMs = 0; afterMs < 200; afterMs += 10) {
        const taken = other.lock("l", { holders: 20, ttlSeconds: 600 });
        await pause(afterMs);
        await line.pop()?.leave();
        const lock = await Promise.race([taken, pause(2_000).then(() => null)]);
        expect(lock, `the place that was free after ${afterMs} ms`).not.to.equal(null);
        line.push({ holders: 20, lock, leave: async () => lock?.release() });
      }
    }));

  it("lets readers share it, and keeps later readers behind a writer", () =>
    alone(async (client) => {
      const line = await lineOf(client, [Infinity, Infinity, undefined, Infinity, Infinity]);
      for (const expected of ["HH---", "H---", "H--", "HH"]) {
        expect(await holding(line)).to.equal(expected);
        await line.shift()?.leave();
      }
    }));

  it("keeps a reader behind an earlier writer when the writer just ahead gives up, however far that is", () =>
    alone(async (client) => {
      const readers = Array.from({ length: 20 }, () => Infinity);
      const line = await lineOf(client, [undefined, Infinity, undefined, ...readers, undefined, Infinity]);
      for (const at of [23, 2]) {
        await line.splice(at, 1)[0]?.leave();
        expect(await holding(line)).to.equal("H".padEnd(line.length, "-"));
      }
      await line.shift()?.leave();
      expect(await holding(line)).to.equal("H".repeat(22));
    }));

  it("follows the rule at every step while random numbers come and go", () =>
    alone(async (client, cluster) => {
      const random = cluster.world.random.fork();
      const line: Contender[] = [];
      for (let step = 0; step < byTier(80, 600); step += 1) {
        if (line.length > random.below(14)) await line.splice(random.below(line.length), 1)[0]?.leave();
        else line.push(await join(client, random.pick([1, 2, 3, 3, 5, 10, Infinity, Infinity, Infinity])));
        expect(await holding(line), line.map(({ holders }) => holders).join()).to.equal(byTheRule(line));
      }
    }));

  it("fills every place and no more in bursts of several clients", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const clients = [await cluster.connect(), await cluster.connect(), await cluster.connect()];
      const random = cluster.world.random.fork();
      let [inside, left] = [0, 90];
      const work = async (): Promise<void> => {
        inside += 1;
        await until("the places are taken", () => inside >= Math.min(3, left));
        await pause(random.below(20));
        expect(inside).to.be.at.most(3);
        [inside, left] = [inside - 1, left - 1];
      };
      await Promise.all(
        Array.from({ length: left }, () => random.pick(clients).withLock("l", work, { holders: 3 })),
      );
    }));

  it("leaves an entry of etcd's recipe and an election's leader alone in it", () =>
    alone(async (client) => {
      const lease = await client.lease({ ttlSeconds: 600 });
      await client.put(`l/${lease.id.toString(16)}`, "", { lease });
      await client.election("e").campaign("3");
      for (const name of ["l", "e"])
        expect(await client.lock(name, { holders: Infinity, wait: false })).to.equal(null);
      const line = await lineOf(client, [2, 2, 2]);
      expect(await holding(line)).to.equal("---");
      await lease.revoke();
      expect(await holding(line)).to.equal("HH-");
    }));

  it("takes a free place with wait: false, but none ahead of a waiter, and writes nothing if it gets none", () =>
    alone(async (client) => {
      const tryNow = (holders: number) => client.lock("l", { holders, wait: false });
      const [first, second] = [await tryNow(3), await tryNow(3)];
      expect(second?.token).to.be.above(first?.token ?? Infinity);
      expect(await tryNow(2)).to.equal(null);
      await join(client, undefined);
      const { revision } = await client.put("before", "");
      expect(await tryNow(Infinity)).to.equal(null);
      expect((await client.put("after", "")).revision).to.equal(revision + 1);
    }));

  it("tells only the holder whose key is gone, and gives its place away (C23)", () =>
    alone(async (client) => {
      const options = { holders: 2, ttlSeconds: 3 };
      const [lost, kept] = [await client.lock("l", options), await client.lock("l", options)];
      const line = await lineOf(client, [2, 2]);
      await client.delete(lost.key);
      await until("it is told", () => lost.signal.aborted);
      expect([kept.signal.aborted, await holding(line)]).to.deep.equal([false, "H-"]);
    }));

  it("does not forget the other readers when a reader has woken among data", () =>
    alone(async (client) => {
      const line = await lineOf(client, [undefined, Infinity]);
      await Promise.all(Array.from({ length: 40 }, (_, at) => client.put(`l/${at * 1000 + 1000}`, "")));
      line.push(await join(client, Infinity));
      await line.shift()?.leave();
      expect(await holding(line)).to.equal("HH");
      await line.pop()?.leave();
      expect(await codeOf(client.lock("l", { timeoutMs: 1_000 }))).to.equal("TIMEOUT");
    }));

  it("refuses a number that is not whole and positive, before it takes a lease", () =>
    alone(async (client) => {
      for (const holders of [0, -1, 1.5, Number.NaN, -Infinity, 1e21, "3", true] as number[]) {
        const error = await client.lock("l", { holders }).catch((thrown: RaftKvError) => thrown);
        expect(error, String(holders)).to.include({ code: "INVALID_ARGUMENT" });
      }
      expect(await client.leases()).to.deep.equal([]);
    }));
});
