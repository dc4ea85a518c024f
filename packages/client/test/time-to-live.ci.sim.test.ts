import { pause, simulate } from "@raftkv/kit/sim";
import { expect } from "chai";

async function firstOf<T>(all: AsyncIterable<T>): Promise<T | null> {
  for await (const one of all) return one;
  return null;
}

describe("a key's time to live", () => {
  it("counts the downtime also for a caller that has waited through it (F11)", () =>
    simulate({ nodes: 3 }, async (cluster) => {
      const client = await cluster.connect({ timeoutMs: 60_000 });
      await client.put("session", "", { ttlSeconds: 100 });
      for (const name of cluster.names) cluster.machine(name).losePower();
      await pause(30_000);
      // Some of these callers reach the new leader before it has learned the time.
      const asking = Array.from({ length: 20 }, async (_, at) => {
        const other = cluster.connect({ timeoutMs: 60_000 });
        await pause(50 * at);
        return at % 2 === 0 ? (await other).timeToLive("session") : firstOf((await other).expiringKeys());
      });
      const [answers] = await Promise.all([
        Promise.all([client.timeToLive("session"), ...asking]),
        cluster.start(),
      ]);
      // The first second of a downtime does not count.
      for (const answer of answers) expect(answer?.remainingMs).to.be.within(50_000, 72_000);
    }));
});
