// Helpers for the tests of ordered queues.
import type { Client, OrderedQueue } from "@raftkv/client";

export const ITEMS = "queues/jobs/ordered/";
export const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1);

/** Returns the queue "jobs", in which each key has the items from 1 to its count. */
export async function filled(client: Client, counts: Record<string, number>): Promise<OrderedQueue<number>> {
  const queue = client.orderedQueue<number>("jobs", { attempts: 2, backoffMs: 10 });
  for (const [key, count] of Object.entries(counts))
    await Promise.all(upTo(count).map((item) => queue.add(key, item)));
  return queue;
}

/** Counts the stored items, counters, notes and ids. */
export async function leftOver(client: Client): Promise<number> {
  return (await client.count({ prefix: ITEMS })) + (await client.count({ prefix: "queues/jobs/v1/item/" }));
}
