import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";

const KIB = 1024;
/** A client's first requests are those of a light one, and it counts as that for 100 ms. */
const NO_LIGHT_MS = 150;
const ROUND_MS = 40;

const clientsOf = (cluster: SimulatedCluster, count: number) =>
  Promise.all(Array.from({ length: count }, () => cluster.connect({ timeoutMs: 60_000 })));

/** Runs `act` while the log is held, so that all writes which have begun stay in progress. Returns their bytes. */
async function begunBy(cluster: SimulatedCluster, act: () => void): Promise<number> {
  const release = cluster.holdLog("n1");
  act();
  await pause(ROUND_MS);
  const bytes = await cluster.metric("n1", "raftkv_append_inflight_bytes");
  release();
  return bytes;
}

describe("the scheduler of a whole node (C5)", () => {
  for (const [kibibytes, callers] of [
    [16, 16],
    [256, 4],
  ] as const)
    it(`lets no put of ${kibibytes} KiB wait while it has room`, () =>
      simulate({ nodes: 1 }, async (cluster) => {
        const clients = await clientsOf(cluster, 4);
        const value = Buffer.alloc(kibibytes * KIB);
        const putAll = () =>
          clients.flatMap((client) =>
            Array.from({ length: callers }, (_, at) => client.put(`k${at}`, value)),
          );
        await Promise.all(putAll());
        await pause(NO_LIGHT_MS);
        for (let round = 0; round < 4; round += 1) {
          let puts: Promise<unknown>[] = [];
          expect(await begunBy(cluster, () => (puts = putAll()))).to.be.above(4 * callers * value.length);
          await Promise.all(puts);
        }
      }));

  it("keeps a light client's put behind one large value at most, and serves the floods equally", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const [light, ...floods] = await clientsOf(cluster, 4);
      const value = Buffer.alloc(300 * KIB);
      await Promise.all(floods.map((flood) => flood.put("warm", value)));
      const revisions: number[] = [];
      const state = { isOver: false };
      const lightWork = (async () => {
        while (!state.isOver) revisions.push((await light!.put("light", "")).revision);
      })();
      await pause(ROUND_MS);
      const putsOf = (flood: (typeof floods)[number]) =>
        Promise.all(Array.from({ length: 6 }, async () => (await flood.put("large", value)).revision));
      const large = await Promise.all(floods.map(putsOf));
      state.isOver = true;
      await lightWork;
      const gaps = revisions.slice(1).map((revision, at) => revision - (revisions[at] ?? 0) - 1);
      expect(gaps.toSorted((one, other) => other - one)[0]).to.be.within(1, 2);
      // No flood has had its fifth put before each has had its first.
      expect(Math.max(...large.map((own) => own[0] ?? 0))).to.be.below(
        Math.min(...large.map((own) => own[4] ?? 0)),
      );
    }));

  it("refuses a request whose deadline passes behind the client's own, which then has no effect", () =>
    simulate({ nodes: 1, settings: { maxInflightBytes: "64KiB" } }, async (cluster) => {
      const client = await cluster.connect({ timeoutMs: 60_000 });
      await client.put("session", "");
      const release = cluster.holdLog("n1");
      const large = client.put("large", Buffer.alloc(900 * KIB));
      const late = client.put("late", "", { timeoutMs: 100 }).catch((error: unknown) => error);
      await pause(300);
      release();
      await large;
      expect(await late)
        .to.be.instanceOf(Object)
        .and.to.have.property("code");
      expect(await client.get("late")).to.equal(null);
    }));
});
