// Disks of unequal size fill during the other faults, and only the manual's remedy frees them (W12, W14, W15).
import { RaftKvError } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { ROOMY_BYTES, pause } from "@raftkv/kit/sim";
import { DISK_SIZES } from "../faults/disks.js";
import { judgedAtOnce } from "../ledger/examiner.js";
import type { Stage, Workload } from "./workload.js";

const NAME = "space";
const KIB = 1024;
/** Each node keeps 1,024 KiB in reserve. */
const SIZES_KIB = [2_048, 2_100, 2_300, 2_800, 3_500];
const PREFIX = "space/";
/** One disk is far smaller than the others. After a compaction, these keys fit on it only in the place of its store (W15). */
const OUTGROWN = { keys: 64, valueKib: 16, smallKib: 3_000, othersKib: 9_000 };
const WRITERS = 3;
const REMEDY = { limitMs: 120_000, everyMs: 1_000 };
/** By this time the faults are long over, and a lost member has been replaced if that is possible. */
const LOSSES_MS = 50_000;
const TEND_EVERY_MS = 2_000;
const SET_ASIDE = /^\/data\/damaged[^/]*$/;

const RUNS = new WeakMap<Stage["load"], Promise<void>>();

export const space: Workload = {
  name: NAME,
  ownShare: 0.03,
  async start(stage) {
    const { cluster, load, random } = stage;
    const client = await load.client({ timeoutMs: 1_000 });
    const process = load.newProcess();
    load.loop(random.fork(), 200, async () => {
      await load.ask(NAME, process, { op: "read", key: NAME }, async () => ({
        value: (await client.get(NAME))?.text() ?? null,
      }));
    });
    tendLosses(stage).catch((error: unknown) => cluster.world.fail(error));
    const outgrown = random.chance(0.5)
      ? random.pick(cluster.names.filter((name) => cluster.settings.get(name)?.witness !== true))
      : null;
    const rounds = async (): Promise<void> => {
      do {
        await fill(stage, client, outgrown);
        await pause(random.below(3_000));
        if (outgrown !== null) await compact(client).then(() => pause(random.below(30_000)), ignoreRefusal);
        await until("deleting and compacting makes the cluster writable", () => remedy(client), REMEDY);
      } while (!load.isEnding);
    };
    RUNS.set(
      load,
      rounds().catch((error: unknown) => cluster.world.fail(error)),
    );
  },
  // The disks keep their sizes, so every undamaged member must come back by itself. Some seeds make its snapshot very slow.
  async finish({ cluster, load }, client) {
    await RUNS.get(load);
    await until("the last values are gone", () => remedy(client), REMEDY);
    await until("every member is back", () => cluster.settled(), REMEDY);
  },
  judge: judgedAtOnce,
};

/**
 * Does what the manual leaves to the operator after a loss. It deletes the data that a member has set aside. It adds space
 * to a damaged member that waits for room to heal, and to a full member without which a lost one cannot be replaced.
 */
async function tendLosses({ cluster, isDamaged }: Stage): Promise<void> {
  let isLost = true;
  // The looks repeat, because a member whose snapshot does not fit says so only towards the end of each attempt.
  for (await pause(LOSSES_MS); ; await pause(TEND_EVERY_MS)) {
    const statuses = await cluster.statuses().catch(() => []);
    // Only a member that has been missing at every look is lost. A later restart is no reason to add space.
    isLost &&= statuses.filter(({ clusterId }) => clusterId !== null).length < cluster.names.length;
    for (const { disk, name } of cluster.machines.values()) {
      for (const path of disk.paths()) if (SET_ASIDE.test(path)) disk.remove(path);
      const status = statuses.find((one) => one.name === name);
      if (status === undefined) continue;
      const cannotHeal =
        isDamaged(name) && status.healing !== null && status.snapshotShortage?.isWaiting === true;
      if (cannotHeal || (isLost && status.diskFull)) disk.capacityBytes = ROOMY_BYTES;
    }
  }
}

/** Writes either new keys or the history of a few, until a write is refused for lack of space. `outgrown` names the member with the small disk, if there is one. */
async function fill(
  { cluster, load, random }: Stage,
  client: Client,
  outgrown: string | null,
): Promise<void> {
  for (const { disk, name } of cluster.machines.values()) {
    if (DISK_SIZES.has(disk)) continue;
    const unequalKib = name === outgrown ? OUTGROWN.smallKib : OUTGROWN.othersKib;
    disk.capacityBytes = disk.root.size + (outgrown === null ? random.pick(SIZES_KIB) : unequalKib) * KIB;
    DISK_SIZES.set(disk, disk.capacityBytes);
  }
  const { keys, valueKib } =
    outgrown === null ? { keys: random.pick([3, 1_000]), valueKib: random.pick([8, 16]) } : OUTGROWN;
  const value = "v".repeat(valueKib * KIB);
  const write = async (): Promise<void> => {
    while (!load.isEnding) {
      try {
        await client.put(`${PREFIX}${random.below(keys)}`, value);
      } catch (error) {
        if (!(error instanceof RaftKvError)) throw error;
        if (error.code === "NO_SPACE") return;
      }
      await pause(random.below(30));
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
}

const BRIEFLY = { timeoutMs: 3_000 };

function ignoreRefusal(error: unknown): void {
  if (!(error instanceof RaftKvError)) throw error;
}

async function compact(client: Client): Promise<void> {
  const { revision } = await client.getRange({ prefix: NAME }, { limit: 1, keysOnly: true });
  await client.compact(revision, BRIEFLY).catch((error: RaftKvError) => {
    if (error.code !== "COMPACTED") throw error;
  });
}

async function remedy(client: Client): Promise<boolean> {
  const isDeleted = await client.delete({ prefix: PREFIX }, BRIEFLY).then(
    () => true,
    () => false,
  );
  await compact(client);
  await client.put(NAME, "writable", BRIEFLY);
  return isDeleted;
}
