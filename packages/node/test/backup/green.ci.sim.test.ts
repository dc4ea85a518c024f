// A randomized test that a "green" backup status can be trusted. Green means freshly verified, with no concern and no
// lag. Each round writes keys and injects a fault. If the status does not turn green again, the operator accepts the
// backup as it is. Restores must then match a model of the keys.
import type { Client } from "@raftkv/client";
import { byTier, until } from "@raftkv/kit";
import type { Random } from "@raftkv/kit";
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

/** Writes random keys, and remembers what a restore must return. */
class Model {
  readonly #cluster: SimulatedCluster;
  readonly #client: Client;
  readonly #random: Random;
  #latest: Record<string, string> = {};
  /** The expected keys at each revision that must be restorable. */
  readonly #byRevision = new Map<number, Record<string, string>>();

  constructor(cluster: SimulatedCluster, client: Client, random: Random) {
    this.#cluster = cluster;
    this.#client = client;
    this.#random = random;
  }

  async write(count: number): Promise<void> {
    for (let left = count; left > 0; left -= 1) {
      const key = `key-${this.#random.between(1, 9)}`;
      const value = String(this.#cluster.world.nowMs);
      const { revision } = await this.#client.put(key, value);
      this.#latest = { ...this.#latest, [key]: value };
      this.#byRevision.set(revision, this.#latest);
      await pause(200);
    }
  }

  forgetBefore(firstKept: number): void {
    for (const revision of this.#byRevision.keys())
      if (revision < firstKept) this.#byRevision.delete(revision);
  }

  async expectRestorable(clusterId: string): Promise<void> {
    const { backup } = this.#cluster;
    expect(await backup.restore(null, contentsOf, clusterId), "the last moment").to.deep.equal(this.#latest);
    const oldest = Math.min(...this.#byRevision.keys());
    // The revision just before a snapshot is the hardest case: it needs the whole log since the previous snapshot.
    const beforeSnapshots = (await backup.latest(clusterId)).snapshots.map(({ revision }) => revision - 1);
    for (const revision of new Set([oldest, ...beforeSnapshots])) {
      const expected = this.#byRevision.get(revision);
      if (expected === undefined) continue;
      const restored = await backup.restore(revision, contentsOf, clusterId);
      expect(restored, `revision ${revision}`).to.deep.equal(expected);
    }
  }
}

/** Waits for a verification that begins after now, and returns whether the status is green then. */
function turnsGreen(cluster: SimulatedCluster): Promise<boolean> {
  const sinceMs = cluster.driver.machine.wallMs(cluster.world.nowMs) + 100;
  const isGreen = async (): Promise<boolean> => {
    const statuses = await cluster.statuses();
    const isVerified = statuses.every(({ backupPromise }) => (backupPromise?.verifiedMs ?? 0) > sinceMs);
    if (!isVerified || backupConcerns(statuses).length > 0) return false;
    return (await cluster.leader()).backup?.lagMs === 0;
  };
  return until("the status is green", isGreen, { ...SLOWLY, limitMs: 20_000 }).catch(() => false);
}

/** Returns the functions that inject a fault, by name. */
function faultsOf(cluster: SimulatedCluster, clusterId: string, model: Model, random: Random) {
  const { bucket } = cluster.backup;
  const randomObject = (): string => {
    const folder = random.pick(["log", "log", "parts", "snapshots"]);
    return random.pick(bucket.names(`${clusterId}/${folder}`));
  };
  const faults: Record<string, () => unknown> = {
    "an object vanishes": () => bucket.objects.delete(randomObject()),
    "all objects vanish": () => bucket.objects.clear(),
    "an object is cut": () => {
      const name = randomObject();
      bucket.objects.set(name, (bucket.objects.get(name) as Buffer).subarray(0, -random.between(1, 60)));
    },
    "a copy shares the location": async () => {
      // A restored copy runs until it has written a backup of its own.
      const endCopy = await startCopy(cluster, `copy${Math.floor(cluster.world.nowMs)}`);
      endCopy();
      expect(await turnsGreen(cluster), "green beside a copy").to.equal(false);
      for (const name of bucket.names()) if (!name.startsWith(clusterId)) bucket.objects.delete(name);
    },
  };
  for (const [at, odd] of ODD_SETTINGS.entries())
    faults[`members restart with odd settings ${at}`] = async () => {
      // At most two members get a shorter retention, because all three together would validly shorten it.
      const membersMax = "backupKeepMs" in odd ? 2 : 3;
      const names = cluster.names.slice(0, random.between(1, membersMax));
      await restart(cluster, names, odd);
      if (random.chance(0.8)) await lead(cluster, "n1");
      await model.write(random.between(3, 25));
      expect(backupConcerns(await cluster.statuses())).not.to.deep.equal([]);
      await restart(cluster, names, SETTINGS);
    };
  return faults;
}

/** Accepts the backup as it is, and returns the first revision that the cluster still promises to restore. */
async function acceptLosses(cluster: SimulatedCluster, clusterId: string): Promise<number> {
  await accept(cluster);
  const isGreen = await turnsGreen(cluster);
  const concerns = backupConcerns(await cluster.statuses());
  expect(isGreen, `green after the acceptance: ${JSON.stringify(concerns)}`).to.equal(true);
  const fromMs = (await cluster.leader()).backupPromise?.fromMs;
  const { snapshots } = await cluster.backup.latest(clusterId);
  return snapshots.find(({ timeMs }) => timeMs === fromMs)?.revision ?? 0;
}

describe("a backup that is green after a verification", () => {
  it("restores correctly after random faults in objects, settings and location (B12, B13, B14, B15)", () =>
    simulate({ settings: SETTINGS }, async (cluster, leader) => {
      const clusterId = leader.clusterId ?? "";
      const random = cluster.world.random.fork();
      const model = new Model(cluster, await cluster.connect({ timeoutMs: 30_000 }), random);
      const faults = faultsOf(cluster, clusterId, model, random);

      expect(await turnsGreen(cluster)).to.equal(true);
      for (let round = byTier(3, 10); round > 0; round -= 1) {
        await model.write(random.between(2, 10));
        const [faultName, inject] = random.pick(Object.entries(faults));
        cluster.world.tell("fault", faultName);
        await inject();
        await model.write(random.between(0, 3));
        if (!(await turnsGreen(cluster))) model.forgetBefore(await acceptLosses(cluster, clusterId));
        await model.expectRestorable(clusterId);
      }
    }));
});
