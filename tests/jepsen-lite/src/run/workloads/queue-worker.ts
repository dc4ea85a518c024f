// The worker of the `queue` workload, which runs in the driver and in processes of its own.
import { setTimeout as pause } from "node:timers/promises";
import type { Client, Job, Stm, Worker } from "@raftkv/client";

export const QUEUE = "jepsen";
const ROOT = `queues/${QUEUE}/v1/`;
export const CLAIMS = `${ROOT}claim/`;
export const CLAIMERS = `${ROOT}claimer/`;
export const ENTRIES = `${ROOT}due/`;
export const EFFECTS = "queue/effects";
export const TOTAL = "queue/total";

/** A job's data tells the handler how to behave. */
export interface Orders {
  readonly value: number;
  /** The number of attempts that throw. */
  readonly failures: number;
  readonly workMs: number;
  /** Whether the handler also reads and writes a key that all such jobs share. */
  readonly isShared: boolean;
  /** Whether the first attempt revokes its worker's lease, so that the end of the job races with that of the claim. */
  readonly revokes: boolean;
  /** Makes some jobs too large for their entry. */
  readonly padding: string;
}

export interface WorkerPlan {
  readonly concurrency: number;
  readonly ttlSeconds: number;
}

/** Starts a worker. `onRun` is called before each run of the handler, and returns a function to call after it. */
export function startWorker(client: Client, plan: WorkerPlan, onRun: (job: Job) => () => void): Worker {
  const handle = async ({ attempt, data, id }: Job<Orders>, tx: Stm): Promise<void> => {
    if (data.isShared) tx.put(TOTAL, String(Number((await tx.get(TOTAL))?.text() ?? 0) + 1));
    // The handler ignores its signal, so only the queue can keep a stale attempt from taking effect.
    if (data.workMs > 0) await pause(data.workMs);
    tx.append(EFFECTS, [{ body: `${data.value} ${data.isShared}` }]);
    if (attempt <= data.failures) throw new Error(`attempt ${attempt} fails`);
    if (!data.revokes || attempt > 1) return;
    const entry = (await client.get(`${ROOT}job/${id}`))?.text() ?? id;
    const { entries } = await client.getRange({ start: CLAIMS, end: `${CLAIMERS}~` });
    // The oldest claim that lists the entry is the one that holds it.
    const shift = entries
      .toSorted((one, other) => one.createRevision - other.createRevision)
      .find((kv) => kv.text().includes(entry))
      ?.key.split("/")
      .at(-2);
    const claimer = entries.find(({ key }) => key === CLAIMERS + shift);
    if (claimer !== undefined) client.revokeLease(claimer.lease).catch(() => {});
  };
  return client.queue<Orders>(QUEUE).work(
    (job, tx) => {
      const onEnd = onRun(job);
      return handle(job, tx).finally(onEnd);
    },
    { ...plan, onError: () => {} },
  );
}
