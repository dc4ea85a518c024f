// A randomized test that a "green" backup status can be trusted. Green means freshly verified, with no concern and no
// lag. Each round writes keys and injects a fault. If the status does not turn green again, the operator accepts the
// backup as it is. Restores must then match a model of the keys.
import { byTier, until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { backupConcerns } from "@raftkv/node/internal/light";
import type { Store } from "@raftkv/store";
import { expect } from "chai";
import { SLOWLY } from "../support/auto-cluster.js";
import { NO_BACKUP, VERIFYING, accept, lead, restart, startCopy } from "../support/promised-backup.js";
import { SHORT_LOG } from "../support/simulated-backup.js";

const SETTINGS = { ...VERIFYING, ...SHORT_LOG, backupVerifyMs: 5_000, backupKeepMs: "30d" };
/** Settings with which members may be restarted by mistake. */
const ODD_SETTINGS = [
  NO_BACKUP,
  { backupKeyFile: "/other.key" },
  { backupKeyFile: "/both.key" },
  { backupKeepMs: 1_000 },
];

async function contentsOf(store: Store): Promise<Record<string, string>> {
  const { entries } = await store.range({ range: { start: new Uint8Array(), end: null } });
  return Object.fromEntries(
    entries.map(({ key, value }) => [Buffer.from(key).toString(), Buffer.from(value).toString()]),
  );
}

async function run(cluster: SimulatedCluster, clusterId: string): Promise<void> {
  const { backup, driver, world } = cluster;
  const { bucket } = backup;
  const random = world.random.fork();
  const client = await cluster.connect({ timeoutMs: 30_000 });
  /** The expected keys at each revision that must be restorable. Only an acceptance removes revisions. */
  const model = new Map<number, Record<string, string>>();
  let keys: Record<string, string> = {};
  const write = async (count: number): Promise<void> => {
    for (let left = count; left > 0; left -= 1) {
      const [key, value] = [`key-${random.between(1, 9)}`, String(world.nowMs)];
      model.set((await client.put(key, value)).revision, (keys = { ...keys, [key]: value }));
      await pause(200);
    }
  };
  /** Waits for a verification that begins after now, and returns whether the status is green then. */
  const turnsGreen = async (): Promise<boolean> => {
    const sinceMs = driver.machine.wallMs(world.nowMs) + 100;
    const isGreen = async (): Promise<boolean> => {
      const statuses = await cluster.statuses();
      const isVerified = statuses.every(({ backupPromise }) => (backupPromise?.verifiedMs ?? 0) > sinceMs);
      return (
        isVerified && backupConcerns(statuses).length === 0 && (await cluster.leader()).backup?.lagMs === 0
      );
    };
    return until("the status is green", isGreen, { ...SLOWLY, limitMs: 20_000 }).catch(() => false);
  };
  const expectModel = async (): Promise<void> => {
    expect(await backup.restore(null, contentsOf, clusterId), "the last moment").to.deep.equal(keys);
    // The revision just before a snapshot is the hardest case: it needs the whole log since the previous snapshot.
    const ends = (await backup.latest(clusterId)).snapshots.map(({ revision }) => revision - 1);
    for (const revision of new Set([Math.min(...model.keys()), ...ends].filter((one) => model.has(one))))
      expect(await backup.restore(revision, contentsOf, clusterId), `revision ${revision}`).to.deep.equal(
        model.get(revision),
      );
  };
  const anObject = (): string =>
    random.pick(bucket.names(`${clusterId}/${random.pick(["log", "log", "parts", "snapshots"])}`));
  const faults: Record<string, () => unknown> = {
    "an object vanishes": () => bucket.objects.delete(anObject()),
    "all objects vanish": () => bucket.objects.clear(),
    "an object is cut": () => {
      const name = anObject();
      bucket.objects.set(name, (bucket.objects.get(name) as Buffer).subarray(0, -random.between(1, 60)));
    },
    "a copy shares the location": async () => {
      // A restored copy runs until it has written a backup of its own. The returned function then ends it.
      (await startCopy(cluster, `copy${Math.floor(world.nowMs)}`))();
      expect(await turnsGreen(), "green beside a copy").to.equal(false);
      for (const name of bucket.names()) if (!name.startsWith(clusterId)) bucket.objects.delete(name);
    },
  };
  for (const [at, odd] of ODD_SETTINGS.entries())
    faults[`members restart with odd settings ${at}`] = async () => {
      // At most two members get a shorter retention, because all three together would validly shorten it.
      const names = cluster.names.slice(0, random.between(1, "backupKeepMs" in odd ? 2 : 3));
      await restart(cluster, names, odd);
      if (random.chance(0.8)) await lead(cluster, "n1");
      await write(random.between(3, 25));
      expect(backupConcerns(await cluster.statuses())).not.to.deep.equal([]);
      await restart(cluster, names, SETTINGS);
    };

  expect(await turnsGreen()).to.equal(true);
  for (let round = byTier(3, 10); round > 0; round -= 1) {
    await write(random.between(2, 10));
    const [fault, strike] = random.pick(Object.entries(faults));
    world.tell("fault", fault);
    await strike();
    await write(random.between(0, 3));
    if (!(await turnsGreen())) {
      await accept(cluster);
      expect(
        await turnsGreen(),
        `green after the acceptance: ${JSON.stringify(backupConcerns(await cluster.statuses()))}`,
      ).to.equal(true);
      const fromMs = (await cluster.leader()).backupPromise?.fromMs;
      const from = (await backup.latest(clusterId)).snapshots.find(({ timeMs }) => timeMs === fromMs);
      for (const revision of model.keys()) if (revision < (from?.revision ?? 0)) model.delete(revision);
    }
    await expectModel();
  }
}

describe("a backup that is green after a verification", () => {
  it("restores correctly after random faults in objects, settings and location (B12, B13, B14, B15)", () =>
    simulate({ settings: SETTINGS }, (cluster, { clusterId }) => run(cluster, clusterId ?? "")));
});
