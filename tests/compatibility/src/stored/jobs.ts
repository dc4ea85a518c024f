// This file writes a queue of layout v1 with a job in every state, and works it off with the current build.
import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { expect } from "chai";

const DECADE_SECONDS = 10 * 365 * 24 * 3600;
const NAMESPACE = "jobs/";
/** This data is too large for a job's entry, so it has a key of its own. */
const LARGE = "large ".repeat(1_000);

const queueOf = (client: Client) => client.namespace(NAMESPACE).queue("mail");

/** The worker never finishes its second job, so that job stays claimed until `client` is closed. */
export async function writeJobs(client: Client): Promise<void> {
  const queue = queueOf(client);
  const handler = ({ data }: { readonly data: unknown }): Promise<void> =>
    data === "dead" ? Promise.reject(new Error("no such address")) : new Promise(() => undefined);
  queue.work(handler, { ttlSeconds: DECADE_SECONDS, onError: () => undefined });
  await queue.add("dead", { id: "dead", attempts: 1 });
  await until("a job is dead", async () => (await queue.counts()).dead === 1);
  await queue.add("claimed");
  await until("a job is claimed", async () => (await queue.counts()).active === 1);
  await queue.add("waiting");
  await queue.add(LARGE, { id: "large" });
  await queue.add("delayed", { id: "delayed", delayMs: DECADE_SECONDS * 1_000 });
}

export async function expectJobsGoOn(client: Client): Promise<void> {
  const queue = queueOf(client);
  const { entries } = await client.getRange({ prefix: `${NAMESPACE}queues/mail/v1/claimer/` });
  for (const { lease } of entries) await client.revokeLease(lease);
  const dead = [];
  for await (const { data, error, id } of queue.dead()) dead.push({ id, data, error });
  expect(dead).to.deep.equal([{ id: "dead", data: "dead", error: "no such address" }]);
  expect(await queue.add("again", { id: "large" })).to.include({ added: false });
  expect(await queue.retry("dead")).to.equal(true);
  const done: unknown[] = [];
  const worker = queue.work(({ data }) => void done.push(data));
  await until("the due jobs are done", () => done.length >= 4);
  await worker.close();
  expect(done).to.have.members(["dead", "claimed", "waiting", LARGE]);
  expect(await queue.counts()).to.include({ waiting: 0, delayed: 1, active: 0, dead: 0 });
}
