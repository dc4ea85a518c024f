import type { Client } from "@raftkv/client";
import { codeOf, until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { warningsOf } from "../support/simulated.js";

const LARGE = "x".repeat(50_000);
const COUNT = 20;
/** The large values then need 10 s, and each of the reader's requests may take 1 s. */
const THIN_BYTES_PER_MS = 100;
const NUMBERS = [...Array(COUNT).keys()];
const IMPATIENT = { timeoutMs: 1_000 };

/** A row stores large values, calls `thin`, and reads them in long-lived calls, which call `got` for each. */
type Row = (scene: {
  near: Client;
  far: Client;
  thin: () => void;
  got: () => void;
  cluster: SimulatedCluster;
}) => Promise<void>;

async function follow(items: AsyncIterable<unknown>, got: () => void): Promise<void> {
  for await (const _ of items) got();
}

const ROWS: Record<string, Row> = {
  async "a worker"({ far, got, near, thin }) {
    for (const _ of NUMBERS) await near.queue("jobs").add(LARGE);
    thin();
    far.queue("jobs").work(got, { concurrency: COUNT, onError() {} });
  },
  async "followers of streams"({ far, got, near, thin }) {
    for (const at of NUMBERS) await near.stream(`log${at}`).append([{ body: LARGE }]);
    thin();
    for (const at of NUMBERS) void follow(far.stream(`log${at}`).read({ follow: true }), got);
  },
  async consumers({ far, got, near, thin }) {
    for (const at of NUMBERS) await near.stream(`log${at}`).append([{ body: LARGE }]);
    thin();
    for (const at of NUMBERS) void far.stream(`log${at}`).consume(`position${at}`, got);
  },
  async "observers of elections"({ far, got, near, thin }) {
    for (const at of NUMBERS) await near.election(`chair${at}`).campaign(LARGE);
    thin();
    for (const at of NUMBERS) void follow(far.election(`chair${at}`).observe(), got);
  },
  async "watches that start one after another"({ far, got, near, thin }) {
    for (const at of NUMBERS) await near.put(`key${at}`, LARGE);
    thin();
    for (const at of NUMBERS) {
      void follow(far.watch(`key${at}`, { fromRevision: 1 }), got);
      await pause(20);
    }
  },
  async "mirrors that read again after a compaction"({ cluster, far, got, near, thin }) {
    for (const at of NUMBERS) await far.mirror({ prefix: `key${at}/` }, { onChange: got });
    const sockets = [...cluster.world.network.sockets].filter(({ owner }) => owner === cluster.driver);
    // The far client has connected last. It reads nothing until its connection has broken.
    const socket = sockets.at(-1)?.pause();
    for (const at of NUMBERS) await near.put(`key${at}/large`, LARGE);
    await near.put("other", "");
    await near.compact((await near.put("other", "")).revision);
    thin();
    socket?.reset();
  },
};

describe("on a link that is too thin for the timeout (C28)", () => {
  for (const [name, row] of Object.entries(ROWS))
    it(`each large reply is sent once to ${name}`, () =>
      simulate(
        { nodes: 1, settings: { maxAnswerBytes: "64KiB", maxValueBytes: "60KiB" } },
        async (cluster) => {
          const { network } = cluster.world;
          const [near, far] = [await cluster.connect(), await cluster.connect(IMPATIENT)];
          const sent = (): number =>
            [...network.sockets].reduce(
              (sum, one) => sum + (one.owner === cluster.driver ? 0 : one.bytesWritten),
              0,
            );
          let [values, sentBefore] = [0, 0];
          const thin = (): void => {
            cluster.thinOut(THIN_BYTES_PER_MS);
            sentBefore = sent();
          };
          await row({ cluster, far, near, thin, got: () => void (values += 1) });
          await until("all values have arrived", () => values >= COUNT, { limitMs: 15_000, everyMs: 100 });
          expect(sent() - sentBefore).to.be.below(1.1 * COUNT * LARGE.length);
        },
      ));

  it("a worker sends a large commit once, and goes on", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const [queue, errors] = [(await cluster.connect(IMPATIENT)).queue("jobs"), [] as unknown[]];
      for (const size of [10, 0]) await queue.add(size);
      cluster.thinOut(THIN_BYTES_PER_MS);
      // A buffer, such as a proxy's, takes the whole commit, so the client cannot see it move.
      cluster.world.network.windowBytes = 20 * LARGE.length;
      let runs = 0;
      const worker = queue.work(({ data }, tx) => tx.put(`out${(runs += 1)}`, LARGE.repeat(Number(data))), {
        onError: (error) => errors.push(error),
      });
      await until("both jobs have run", () => runs === 2, { limitMs: 15_000, everyMs: 100 });
      await worker.close();
      expect([errors, (await queue.counts()).waiting]).to.deep.equal([[], 0]);
    }));

  it("a request that stays unanswered causes one warning", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const [client, warnings] = [await cluster.connect(IMPATIENT), warningsOf(cluster)];
      await client.stream("log").append([{ body: LARGE.repeat(COUNT) }]);
      cluster.thinOut(THIN_BYTES_PER_MS);
      for await (const _ of client.stream("log").read({ follow: true })) break;
      expect(warnings).to.have.length(1);
      expect(warnings[0]).to.match(/a request has waited \d s for \S+:\d+, and keeps waiting/);
    }));

  it("a polyfill's signal still ends a long-lived call", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const client = await cluster.connect();
      const polyfill = Object.assign(new EventTarget(), { aborted: false });
      const leaders = client.election("chair").observe({ signal: polyfill as unknown as AbortSignal });
      let hasEnded = false;
      void Promise.allSettled([leaders.next()]).then(() => (hasEnded = true));
      await pause(100);
      expect(hasEnded).to.equal(false);
      Object.assign(polyfill, { aborted: true }).dispatchEvent(new Event("abort"));
      await until("the call ends", () => hasEnded);
    }));

  it("a single request still times out, even with the signal of a long-lived call", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const client = await cluster.connect(IMPATIENT);
      const { signal } = new AbortController();
      await client.put("large", LARGE);
      void follow(client.election("chair").observe({ signal }), () => {});
      await pause(100);
      cluster.thinOut(THIN_BYTES_PER_MS);
      const codes = await Promise.all(NUMBERS.map(() => codeOf(client.get("large", { signal }))));
      expect(codes.at(-1)).to.equal("TIMEOUT");
    }));
});
