// Helpers for simulated clusters that remember and verify their backup.
import { until } from "@raftkv/kit";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import type { RawNodeOptions } from "@raftkv/node";
import { SLOWLY } from "./auto-cluster.js";
import { SHORT_PERIODS } from "./simulated-backup.js";

export const VERIFYING = { ...SHORT_PERIODS, backupVerifyMs: 3_000 };
export const NO_BACKUP = { backupTo: undefined, backupKeyFile: undefined };

export async function restart(
  cluster: SimulatedCluster,
  names: readonly string[],
  settings: RawNodeOptions,
): Promise<void> {
  for (const name of names) {
    await cluster.stop(name);
    cluster.configure(name, settings);
    await cluster.start(name);
  }
}

export async function lead(cluster: SimulatedCluster, to: string): Promise<void> {
  const client = await cluster.connect();
  const leads = async (): Promise<boolean> => {
    await client.members.transferLeadership({ to });
    return (await cluster.leader()).name === to;
  };
  await until(`${to} leads`, leads, SLOWLY);
  await client.close();
}

/** Waits until a member has exactly these findings. */
export async function finds(cluster: SimulatedCluster, name: string, ...kinds: string[]): Promise<void> {
  const has = async (): Promise<boolean> => {
    const { backupPromise } = await cluster.status(name);
    if (backupPromise?.fromMs && backupPromise.findings.map(({ kind }) => kind).join() === kinds.join())
      return true;
    throw new Error(JSON.stringify(backupPromise));
  };
  await until(`${name} finds [${kinds.join()}]`, has, SLOWLY);
}

export async function accept(cluster: SimulatedCluster): Promise<void> {
  const isDone = async (): Promise<boolean> =>
    (await cluster.post((await cluster.leader()).name, "/v1/admin/accept-backup")).status === 200;
  await until("the backup is accepted", isDone, SLOWLY);
}

/** Restores the idle cluster on a further machine, with the same location. Returns the function that ends that copy. */
export async function startCopy(cluster: SimulatedCluster, name: string): Promise<() => void> {
  cluster.plan(name, {});
  cluster.configure(name, { auto: true, autoRestore: true, initialCluster: `${name}=${cluster.peer(name)}` });
  cluster.launch(name);
  await until(
    "the copy has a backup",
    async () => (await cluster.status(name)).backupPromise?.fromMs ?? null,
    SLOWLY,
  );
  return () => {
    cluster.kill(name);
    cluster.machines.delete(name);
  };
}
