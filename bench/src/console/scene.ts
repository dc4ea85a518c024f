import type { Client } from "@raftkv/client";
import { log } from "@raftkv/kit";
import type { Browser, BrowserContextOptions, Page } from "@raftkv/kit/browser";
import type { Cluster } from "@raftkv/kit/cluster";

const VALUE = JSON.stringify({ state: "paid", note: "x".repeat(70) });
const FILL_BATCH = 2_000;

export interface Scene {
  readonly browser: Browser;
  readonly cluster: Cluster;
  readonly client: Client;
}

/** Half of the keys are in one folder, a quarter in a hundred folders, and a quarter in a folder each. */
export function keyAt(at: number): string {
  const digits = String(at).padStart(8, "0");
  if (at % 2 === 0) return `orders/${digits}`;
  return at % 4 === 1 ? `shops/${digits.slice(-4, -2)}/${digits}` : `users/${digits}/name`;
}

export async function fill(client: Client, keys: number): Promise<void> {
  for (let from = 0; from < keys; from += FILL_BATCH) {
    if (from % 100_000 === 0) log(`writing keys: ${from} of ${keys}`);
    const length = Math.min(FILL_BATCH, keys - from);
    await Promise.all(Array.from({ length }, (_, at) => client.put(keyAt(from + at), VALUE)));
  }
}

export async function openPage(
  { browser, cluster }: Scene,
  node: string,
  view: string,
  options: BrowserContextOptions = {},
): Promise<Page> {
  const page = await browser.newPage(options);
  await page.goto(`http://${cluster.endpoint(node)}/#/${view}`);
  return page;
}

/** Keeps clients putting and getting during `work`. Each client waits `pauseMs()` after a put and two gets. */
export async function underLoad<Result>(
  client: Client,
  { clients, pauseMs }: { readonly clients: number; readonly pauseMs: () => number },
  work: (load: { readonly rounds: number }) => Promise<Result>,
): Promise<Result> {
  const load = { isOn: true, rounds: 0 };
  const loop = async (_: unknown, own: number): Promise<void> => {
    for (let round = 0; load.isOn; round += 1) {
      const key = `load/${own}/${round % 500}`;
      await client.put(key, VALUE);
      await Promise.all([client.get(key), client.get(key)]);
      load.rounds += 1;
      const ms = pauseMs();
      if (ms > 0) await new Promise((resolve) => setTimeout(resolve, ms));
    }
  };
  const loops = Promise.all(Array.from({ length: clients }, loop));
  const [result] = await Promise.all([work(load).finally(() => (load.isOn = false)), loops]);
  return result;
}
