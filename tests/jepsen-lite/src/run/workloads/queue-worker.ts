// The worker of the `queue` workload, which runs in the driver and in processes of its own.
import { setTimeout as pause } from "node:timers/promises";
import type { Client, Job, Stm, Worker } from "@raftkv/client";

export const QUEUE = "jepsen";
export const CLAIMS = `queues/${QUEUE}/v1/claim/`;
export const ENTRIES = `queues/${QUEUE}/v1/due/`;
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
    const { entries } = await client.getRange({ prefix: CLAIMS });
    const own = entries.find(({ key }) => key.endsWith(`/${id}`));
    if (own !== undefined) client.revokeLease(own.lease).catch(() => {});
  };
  return client.queue<Orders>(QUEUE).work(
    (job, tx) => {
      const onEnd = onRun(job);
      return handle(job, tx).finally(onEnd);
    },
    { ...plan, onError: () => {} },
  );
}
