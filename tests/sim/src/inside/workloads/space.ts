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
const WRITERS = 3;
const REMEDY = { limitMs: 120_000, everyMs: 1_000 };
/** By this time the faults are long over, and a lost member has been replaced if that is possible. */
const LOSSES_MS = 50_000;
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
    const rounds = async (): Promise<void> => {
      do {
        await fill(stage, client);
        await pause(random.below(3_000));
        await until("deleting and compacting makes the cluster writable", () => remedy(client), REMEDY);
      } while (!load.isEnding);
    };
    RUNS.set(
      load,
      rounds().catch((error: unknown) => cluster.world.fail(error)),
    );
  },
  // The disks keep their sizes, so every member must come back by itself. Some seeds make its snapshot very slow.
  async finish({ cluster, load }, client) {
    await RUNS.get(load);
    await until("the last values are gone", () => remedy(client), REMEDY);
    await until("every member is back", () => cluster.settled(), REMEDY);
  },
  judge: judgedAtOnce,
};

/**
 * Does the two things that the manual leaves to the operator when a member has lost its log: deleting the data that it
 * has set aside, and adding space if the only majority that could replace it has a member that was left behind.
 */
async function tendLosses(stage: Stage, afterMs = LOSSES_MS): Promise<void> {
  const { cluster } = stage;
  await pause(afterMs);
  const statuses = await cluster.statuses().catch(() => null);
  const isLost =
    statuses !== null && statuses.filter(({ clusterId }) => clusterId !== null).length < cluster.names.length;
  for (const { disk, name } of cluster.machines.values()) {
    for (const path of disk.paths()) if (SET_ASIDE.test(path)) disk.remove(path);
    if (isLost && statuses.some((one) => one.name === name && one.diskFull)) disk.capacityBytes = ROOMY_BYTES;
  }
  // A member whose snapshot does not fit reports a full disk only towards the end of each attempt.
  if (isLost) await tendLosses(stage, 2_000);
}

/** Writes either new keys or the history of a few, until a write is refused for lack of space. */
async function fill({ cluster, load, random }: Stage, client: Client): Promise<void> {
  for (const { disk } of cluster.machines.values()) {
    if (DISK_SIZES.has(disk)) continue;
    disk.capacityBytes = disk.root.size + random.pick(SIZES_KIB) * KIB;
    DISK_SIZES.set(disk, disk.capacityBytes);
  }
  const [keys, value] = [random.pick([3, 1_000]), "v".repeat(random.pick([8, 16]) * KIB)];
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

async function remedy(client: Client): Promise<boolean> {
  const options = { timeoutMs: 3_000 };
  const isDeleted = await client.delete({ prefix: PREFIX }, options).then(
    () => true,
    () => false,
  );
  const { revision } = await client.getRange({ prefix: NAME }, { limit: 1, keysOnly: true });
  await client.compact(revision, options).catch((error: RaftKvError) => {
    if (error.code !== "COMPACTED") throw error;
  });
  await client.put(NAME, "writable", options);
  return isDeleted;
}
