// Helpers for the tests of queues.
import type { Client, Queue, QueueCounts, RaftKvError } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";

export const NONE: QueueCounts = { waiting: 0, delayed: 0, active: 0, dead: 0 };
/** Worker options that silence expected errors. */
export const QUIET = { onError: () => {} };
/** Options of `until` for long waits in simulated time. */
export const LONG = { limitMs: 120_000, everyMs: 50 };

interface Scene {
  readonly cluster: SimulatedCluster;
  readonly client: Client;
  readonly jobs: Queue;
}

/** Returns a test body that runs `test` with the queue "jobs" on a simulated cluster of one node. */
export function onOneNode(test: (scene: Scene) => Promise<void>, settings = {}): () => Promise<void> {
  return () =>
    simulate({ nodes: 1, settings }, async (cluster) => {
      const client = await cluster.connect();
      await test({ cluster, client, jobs: client.queue("jobs") });
    });
}

/**
 * Waits until the queue has the wanted counts. Omitted counts must be 0, so `reaches(jobs)` waits for an empty queue.
 */
export function reaches(jobs: Pick<Queue, "counts">, wanted: Partial<QueueCounts> = {}): Promise<unknown> {
  const text = JSON.stringify({ ...NONE, ...wanted });
  return until(`the counts are ${text}`, async () => JSON.stringify(await jobs.counts()) === text, LONG);
}

export async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const item of items) list.push(item);
  return list;
}

/** Lists the keys of the queue "jobs" without their common prefix, and without the time stream. */
export async function storedKeys(client: Client): Promise<string[]> {
  const root = "queues/jobs/v1/";
  const { entries } = await client.getRange({ prefix: root }, { skipStreams: true });
  return entries.map(({ key }) => key.slice(root.length));
}

export function abortOf(signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve) => signal.addEventListener("abort", () => resolve(signal.reason)));
}

export function forEver(): Promise<never> {
  return new Promise(() => {});
}

export async function codeOf(call: () => unknown): Promise<unknown> {
  try {
    return await call();
  } catch (error) {
    return (error as RaftKvError).code;
  }
}
