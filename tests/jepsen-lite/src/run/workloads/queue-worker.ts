// The worker of the `queue` workload, which runs in the driver and in processes of its own.
import { setTimeout as pause } from "node:timers/promises";
import { PermanentError } from "@raftkv/client";
import type { Client, Job, JobOptions, Stm, Worker, WorkerOptions } from "@raftkv/client";

export const QUEUE = "jepsen";
const ROOT = `queues/${QUEUE}/v1/`;
export const CLAIMS = `${ROOT}claim/`;
export const RESERVED_CLAIMS = `${ROOT}claimed/`;
export const CLAIMERS = `${ROOT}claimer/`;
export const PAUSE = `${ROOT}control/paused`;
export const ENTRIES = `${ROOT}due/`;
export const EFFECTS = "queue/effects";
export const TICKS = "queue/ticks";
export const TOTAL = "queue/total";
export const PERMANENT = "no attempt can succeed";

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
  /** What the handler does besides its work. */
  readonly twist: "none" | "hangs" | "postpones" | "permanent";
  /** The options that give the job's entry a reserved name. */
  readonly reserved: Pick<JobOptions, "priority" | "keepMs">;
}

export interface WorkerPlan {
  /** Whether the worker's client is that of the last release. */
  readonly isReleased: boolean;
  readonly options: WorkerOptions & { readonly ttlSeconds: number };
}

/** Starts a worker. `onRun` is called before each run of the handler, and returns a function to call after it. */
export function startWorker(client: Client, plan: WorkerPlan, onRun: (job: Job) => () => void): Worker {
  const postponed = new Set<number>();
  const handle = async (job: Job<Orders>, tx: Stm): Promise<unknown> => {
    const { attempt, data, id } = job;
    // A schedule's job has no orders.
    if (data.value === undefined) return tx.append(TICKS, [{ body: `${job.scheduledAtMs} ${job.missed}` }]);
    const { twist } = data;
    if (data.isShared) tx.put(TOTAL, String(Number((await tx.get(TOTAL))?.text() ?? 0) + 1));
    // The handler ignores its signal, so only the queue can keep a stale attempt from taking effect.
    if (data.workMs > 0) await pause(data.workMs);
    tx.append(EFFECTS, [{ body: JSON.stringify({ ...data, padding: "" }) }]);
    if (twist === "permanent") throw new PermanentError(PERMANENT);
    if (twist === "hangs" && attempt === 1 && plan.options.timeLimitMs !== undefined)
      await new Promise(() => {});
    // Nothing stored tells that a job was postponed, so each worker does it once.
    if (twist === "postpones" && !postponed.has(data.value)) {
      postponed.add(data.value);
      return job.postpone(data.workMs);
    }
    if (attempt <= data.failures) throw new Error(`attempt ${attempt} fails`);
    if (!data.revokes || attempt > 1) return data.value;
    const entry = (await client.get(`${ROOT}job/${id}`))?.text() ?? id;
    const { entries } = await client.getRange({ start: CLAIMS, end: `${CLAIMERS}~` });
    // The oldest claim that lists the entry is the one that holds it.
    const epoch = entries
      .toSorted((one, other) => one.createRevision - other.createRevision)
      .find((kv) => kv.text().includes(entry))
      ?.key.split("/")
      .at(-2);
    const claimer = entries.find(({ key }) => key === CLAIMERS + epoch);
    if (claimer !== undefined) client.revokeLease(claimer.lease).catch(() => {});
    return data.value;
  };
  return client.queue<Orders>(QUEUE).work(
    (job, tx) => {
      const onEnd = onRun(job);
      return handle(job, tx).finally(onEnd);
    },
    { ...plan.options, onError: () => {} },
  );
}
