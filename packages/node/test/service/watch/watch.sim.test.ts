import { byTier, until } from "@raftkv/kit";
import { simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { Op, compactRequest, prefixRange, singleKey } from "@raftkv/protocol";
import { expect } from "chai";
import { askSettled } from "../../support/simulated.js";
import { WatchLog, WatchingClient } from "../../support/watching-client.js";

const bytes = (text: string): Buffer => Buffer.from(text);
const KEYS = byTier(1_400, 10_000);

/** Returns the revision of each put, in the order of `keys`. */
async function putAll(cluster: SimulatedCluster, keys: readonly string[]): Promise<number[]> {
  const client = await cluster.connect();
  const results = await Promise.all(keys.map((key) => client.put(key, "v")));
  await client.close();
  return results.map(({ revision }) => revision);
}

describe("watches on members that come and go (F6)", () => {
  it(`${KEYS} key and 100 prefix watches get each event once, across a failover and a compaction`, () =>
    simulate({}, async (cluster, { name: leader }) => {
      const watching = (name: string) => WatchingClient.open(cluster.endpoint(name));
      const names = Array.from({ length: KEYS }, (_, i) => `key/${String(i).padStart(5, "0")}`);
      const onKeys = names.map((name) => new WatchLog(singleKey(bytes(name)), 1));
      const onPrefix = Array.from({ length: 100 }, () => new WatchLog(prefixRange(bytes("key/012")), 1));
      const logs = [...onKeys, ...onPrefix];
      const [follower = "", other = ""] = cluster.others(leader);
      // Every second watch starts on the leader, and moves to another member after the leader stops.
      const isMoved = (_log: WatchLog, at: number): boolean => at % 2 === 0;
      const stays = await watching(follower);
      const leaves = await watching(leader);
      await stays.watch(logs.filter((log, at) => !isMoved(log, at)));
      await leaves.watch(logs.filter(isMoved));
      expect(await cluster.metric(leader, "raftkv_watches")).to.equal((KEYS + 100) / 2);

      const revisions = names.map((): number[] => []);
      const round = async (): Promise<void> => {
        for (const [at, revision] of (await putAll(cluster, names)).entries()) revisions[at]?.push(revision);
      };
      const inPrefix = (): number[] =>
        revisions
          .filter((_, at) => names[at]?.startsWith("key/012"))
          .flat()
          .sort((a, b) => a - b);
      const whenAllSaw = async (): Promise<void> => {
        const events = revisions.flat().length + 100 * inPrefix().length;
        await until(
          "every watch saw all",
          () => logs.reduce((sum, log) => sum + log.revisions.length, 0) >= events,
        );
      };
      // A compaction would end a watch that is still behind, so the test waits for all to catch up.
      const whenNoneIsBehind = async (): Promise<void> => {
        for (const name of [follower, other]) {
          const behind = (): Promise<number> => cluster.metric(name, "raftkv_watches_behind");
          await until(`none is behind at ${name}`, async () => (await behind()) === 0);
        }
      };
      await round();
      // Some of these events may still be on their way.
      await cluster.stop(leader);
      await leaves.raw.closed;
      await cluster.settled();
      // These writes happen while the moved watches are disconnected.
      await round();
      const back = await watching(other);
      await back.watch(logs.filter(isMoved));
      await whenAllSaw();
      await whenNoneIsBehind();
      const compacted = await askSettled(cluster, compactRequest(1, 0, revisions.flat().length));
      expect(compacted).to.deep.include({ op: Op.compact });
      await round();
      await whenAllSaw();
      await whenNoneIsBehind();
      const wrong = onKeys.filter((log, at) => log.revisions.join() !== revisions[at]?.join());
      expect(
        wrong.map((log) => log.revisions),
        "of watches that saw something else",
      ).to.deep.equal([]);
      expect([...new Set(onPrefix.map((log) => log.revisions.join()))]).to.deep.equal([inPrefix().join()]);
      const late = new WatchLog(prefixRange(bytes("key/012")), 1);
      await back.watch([late]);
      const end = await until("it ends", () => late.end);
      expect(end).to.deep.include({ code: "COMPACTED", floor: 2 * KEYS });
    }));
});
