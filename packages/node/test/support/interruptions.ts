// Interrupts the transfer of a snapshot in a simulated cluster.
import { until } from "@raftkv/kit";
import { DATA_DIR, pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expectEqual, outrunStopped, putMany } from "./simulated.js";

/** A chunk of 256 KiB arrives every 0.8 s. The receiver of a young transfer waits only a second for a deposed sender. */
const SETTINGS = { checkpointEntries: 50, logKeepEntries: 10, snapshotBytesPerSecond: "320KiB" };
const RECEIVED = "raftkv_snapshot_received_bytes_total";
const GROUP = "groups/1";
const KEYS = 300;
/** The disk is slow enough for an interruption to arrive while the snapshot is made durable, or installed. */
const SYNC_MS = 30;
const VALUE_BYTES = 1_200;

interface Scene {
  readonly cluster: SimulatedCluster;
  readonly sender: string;
  readonly receiver: string;
  readonly other: string;
}

type Interrupt = (scene: Scene) => Promise<unknown>;
type Outcome = "went on" | "began anew" | "had ended";

export const INTERRUPTIONS: Readonly<Record<string, Interrupt>> = {
  "an election": (scene) => elect(scene, scene.other),
  "an election and its sender's return to power": async (scene) => {
    await elect(scene, scene.other);
    await elect(scene, scene.sender);
  },
  "the death of the next leader": async (scene) => {
    await elect(scene, scene.other);
    scene.cluster.kill(scene.other);
    scene.cluster.launch(scene.other);
  },
  "a dropped connection": dropConnections,
  "a cut connection": async ({ cluster, receiver, sender }) => {
    const mends = [cluster.cut(sender, receiver), cluster.cut(receiver, sender)];
    await pause(3_000);
    for (const mend of mends) mend();
  },
};

export async function elect({ cluster }: Scene, to: string): Promise<void> {
  const client = await cluster.connect();
  await client.members.transferLeadership({ to });
}

export function dropConnections({ cluster, receiver }: Scene): Promise<void> {
  const machine = cluster.machine(receiver);
  for (const socket of cluster.world.network.sockets)
    if (!socket.destroyed && [socket.owner.machine, socket.remote].includes(machine)) socket.reset();
  return Promise.resolve();
}

/** Leaves a stopped member in need of a snapshot. */
type Cause = (cluster: SimulatedCluster, name: string) => unknown;

export function loseStore(cluster: SimulatedCluster, name: string): void {
  const store = cluster.files(name, GROUP).find((file) => file.startsWith("store-"));
  cluster.machine(name).disk.remove(`${DATA_DIR}/${GROUP}/${store}/CURRENT`);
}

/**
 * Runs `interrupt` at one step of a transfer. The first step makes the new store, each chunk is one, and the last ones
 * make the snapshot durable and install it.
 */
export async function interrupted(
  step: number,
  interrupt: Interrupt,
  cause: Cause = outrunStopped,
): Promise<Outcome> {
  let outcome = "had ended" as Outcome;
  await simulate({ settings: SETTINGS }, async (cluster, { name: sender }) => {
    const [receiver = "", other = ""] = cluster.others(sender);
    await expectEqual(cluster, await putMany(cluster, KEYS, VALUE_BYTES));
    await cluster.stop(receiver);
    await cause(cluster, receiver);
    const { disk } = cluster.machine(receiver);
    // A second attempt would take the same name, so the directories themselves are compared.
    const stores = (): unknown[] =>
      cluster
        .files(receiver, GROUP)
        .filter((file) => file.startsWith("store-"))
        .map((file) => disk.get(`${DATA_DIR}/${GROUP}/${file}`));
    const isInstalled = async (): Promise<boolean> =>
      (await cluster.metric(receiver, "raftkv_snapshots_received_total")) > 0;
    disk.syncMs = SYNC_MS;
    cluster.launch(receiver);
    await until("the new store is made", () => stores().length === 2, { everyMs: 1 });
    const steps = new Set<string>();
    const hasReachedStep = async (): Promise<boolean> => {
      const isDurable = cluster.files(receiver, GROUP).includes("checkpoint.incoming");
      return steps.add(`${await cluster.metric(receiver, RECEIVED)} ${isDurable}`).size > step;
    };
    await until("the step is reached", async () => (await hasReachedStep()) || isInstalled(), { everyMs: 5 });
    if (await isInstalled()) return;
    const begun = stores();
    await interrupt({ cluster, sender, receiver, other });
    await until("a snapshot is installed", isInstalled);
    await expectEqual(cluster, await putMany(cluster, 1));
    outcome = stores().some((store) => !begun.includes(store)) ? "began anew" : "went on";
  });
  return outcome;
}
