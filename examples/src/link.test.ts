// Two bugs that `raftkv chaos` finds in minutes, as tests that take seconds. With CARELESS=1, both fail:
//
//     node --test examples/dist/link.test.js
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "raftkv";
import type { Client } from "raftkv";
import { startLinkedCluster } from "raftkv/testing";

const isCareless = process.env["CARELESS"] === "1";

/** The code under test stores an order, and tries until it gets a reply. Each attempt must use the same key. */
async function placeOrder(client: Client, onRetry: () => void): Promise<void> {
  const id = randomUUID();
  for (;;) {
    try {
      await client.put(`orders/${isCareless ? randomUUID() : id}`, "a book", { timeoutMs: 1_000 });
      return;
    } catch {
      onRetry();
    }
  }
}

/** The code under test announces a service. Only a registration puts its key back after a lost lease. */
async function announce(client: Client, key: string): Promise<void> {
  if (isCareless) await client.put(key, "up", { lease: await client.lease({ ttlSeconds: 1 }) });
  else await client.register(key, "up", { ttlSeconds: 1 });
}

const cluster = await startLinkedCluster();
const link = await cluster.link();
const app = await connect({ endpoints: [...link.endpoints] });
// This client is not behind the link, and so sees what really happens.
const observer = await connect({ endpoints: [...cluster.endpoints] });
after(async () => {
  await Promise.all([app.close(), observer.close()]);
  await cluster.close();
});

void test("an order whose reply is lost is stored once", async () => {
  // A client's first write opens its session, and would not be sent without that reply.
  await app.put("first", "write");
  link.loseReplies();
  await placeOrder(app, () => link.heal());
  assert.equal(await observer.count({ prefix: "orders/" }), 1);
});

void test("a service is listed again after an outage that outlasts its lease", async () => {
  await announce(app, "service");
  link.cut();
  while ((await observer.get("service")) !== null) await sleep(50);
  link.heal();
  for (let tries = 0; (await observer.get("service")) === null; tries += 1) {
    assert.ok(tries < 10, "the service is no longer listed");
    await sleep(250);
  }
});
