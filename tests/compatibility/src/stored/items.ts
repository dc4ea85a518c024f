// This file writes an ordered queue with a key in every state, and works it off with the current build.
import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { expect } from "chai";

const KEYS = ["begun", "dead", "stopped", "waiting/é"];

const queueOf = (client: Client) =>
  client.namespace("items/").orderedQueue<number>("ledger", { attempts: 1 });

/** Each key gets the items 1 to 3. The first item of "begun" is done, and that of "dead" has failed. */
export async function writeItems(client: Client): Promise<void> {
  const queue = queueOf(client);
  const fill = async (keys: string[]): Promise<void> => {
    for (const key of keys) for (const item of [1, 2, 3]) await queue.add(key, item);
  };
  await fill(KEYS.slice(0, 2));
  const worker = queue.work(
    ({ data, key }) => (key === "begun" && data === 1 ? undefined : Promise.reject(new Error("refused"))),
    { onError: () => undefined },
  );
  await until("both keys are dead", async () => (await queue.jobs.counts()).dead === 2);
  await worker.close();
  await queue.retry("begun");
  await fill(KEYS.slice(2));
  // Only 0.13.0 stops a key in this way. Later releases refuse the call.
  await queue.jobs.remove("stopped").catch(() => undefined);
}

export async function expectItemsGoOn(client: Client): Promise<void> {
  const queue = queueOf(client);
  expect(await queue.get("dead")).to.include({ items: 3, state: "dead", data: 1, error: "refused" });
  const { dead, delayed, waiting } = await queue.jobs.status();
  expect(dead + delayed + waiting).to.equal(11);
  await queue.jobs.retryAll();
  await queue.add("begun", 4, { id: "new", keepMs: 60_000 });
  const seen = new Map(KEYS.map((key) => [key, ""]));
  const worker = queue.work(({ data, key }) => void seen.set(key, `${seen.get(key)}${data}`));
  await queue.wait("new");
  await until("every key has ended", async () => (await queue.keys().next()).done === true);
  await worker.close();
  expect([...seen.values()]).to.deep.equal(["234", "123", "123", "123"]);
}
