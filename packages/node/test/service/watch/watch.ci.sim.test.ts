import { byTier, until } from "@raftkv/kit";
import { simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { Op, compactRequest } from "@raftkv/protocol";
import { prefixRange, singleKey } from "@raftkv/base";
import { expect } from "chai";
import { askSettled } from "../../support/simulated.js";
import { WatchLog, WatchingClient } from "../../support/watching-client.js";

const bytes = (text: string): Buffer => Buffer.from(text);
const KEYS = byTier(1_400, 10_000);
const NAMES = Array.from({ length: KEYS }, (_, i) => `key/${String(i).padStart(5, "0")}`);
const PREFIX = "key/012";
const PREFIX_WATCHES = 100;

/** One watch for each key, and many on `PREFIX`, with the revisions that each of them must see. */
class Workload {
  readonly #keys = NAMES.map((name) => ({
    name,
    log: new WatchLog(singleKey(bytes(name)), 1),
    revisions: [] as number[],
  }));
  readonly #prefixLogs = Array.from(
    { length: PREFIX_WATCHES },
    () => new WatchLog(prefixRange(bytes(PREFIX)), 1),
  );
  readonly logs = [...this.#keys.map(({ log }) => log), ...this.#prefixLogs];
  #puts = 0;

  async putEveryKey(cluster: SimulatedCluster): Promise<void> {
    const client = await cluster.connect();
    const puts = this.#keys.map(async ({ name, revisions }) =>
      revisions.push((await client.put(name, "v")).revision),
    );
    await Promise.all(puts);
    await client.close();
    this.#puts += KEYS;
  }

  async untilAllEventsArrived(): Promise<void> {
    const expected = this.#puts + PREFIX_WATCHES * this.#prefixRevisions().length;
    const arrived = () => this.logs.reduce((sum, log) => sum + log.revisions.length, 0);
    await until("every watch saw all", () => arrived() >= expected);
  }

  expectEachEventOnce(): void {
    const wrong = this.#keys.filter(({ log, revisions }) => log.revisions.join() !== revisions.join());
    expect(
      wrong.map(({ log }) => log.revisions),
      "of watches that saw something else",
    ).to.deep.equal([]);
    const seenOnPrefix = new Set(this.#prefixLogs.map((log) => log.revisions.join()));
    expect([...seenOnPrefix]).to.deep.equal([this.#prefixRevisions().join()]);
  }

  #prefixRevisions(): number[] {
    const keys = this.#keys.filter(({ name }) => name.startsWith(PREFIX));
    return keys.flatMap(({ revisions }) => revisions).sort((a, b) => a - b);
  }
}

async function untilNoWatchIsBehind(cluster: SimulatedCluster, names: readonly string[]): Promise<void> {
  for (const name of names) {
    const behind = (): Promise<number> => cluster.metric(name, "raftkv_watches_behind");
    await until(`none is behind at ${name}`, async () => (await behind()) === 0);
  }
}

describe("watches on members that come and go (F6)", () => {
  it(`${KEYS} key and 100 prefix watches get each event once, across a failover and a compaction`, () =>
    simulate({}, async (cluster, { name: leader }) => {
      const connectTo = (name: string) => WatchingClient.open(cluster.endpoint(name));
      const [follower = "", other = ""] = cluster.others(leader);
      const workload = new Workload();

      // Half of the watches stay on a follower, and half start on the leader.
      const staying = workload.logs.filter((_, at) => at % 2 === 1);
      const moving = workload.logs.filter((_, at) => at % 2 === 0);
      const atFollower = await connectTo(follower);
      const atLeader = await connectTo(leader);
      await atFollower.watch(staying);
      await atLeader.watch(moving);
      expect(await cluster.metric(leader, "raftkv_watches")).to.equal((KEYS + PREFIX_WATCHES) / 2);

      // The leader stops while some events may still be on their way.
      await workload.putEveryKey(cluster);
      await cluster.stop(leader);
      await atLeader.raw.closed;
      await cluster.settled();

      // Its watches miss a round of writes, and then resume on the third member.
      await workload.putEveryKey(cluster);
      const atOther = await connectTo(other);
      await atOther.watch(moving);
      await workload.untilAllEventsArrived();

      // A compaction would end a watch that is still behind.
      await untilNoWatchIsBehind(cluster, [follower, other]);
      const floor = 2 * KEYS;
      expect(await askSettled(cluster, compactRequest(1, 0, floor))).to.deep.include({ op: Op.compact });
      await workload.putEveryKey(cluster);
      await workload.untilAllEventsArrived();
      await untilNoWatchIsBehind(cluster, [follower, other]);
      workload.expectEachEventOnce();

      const late = new WatchLog(prefixRange(bytes(PREFIX)), 1);
      await atOther.watch([late]);
      expect(await until("it ends", () => late.end)).to.deep.include({ code: "COMPACTED", floor });
    }));
});
