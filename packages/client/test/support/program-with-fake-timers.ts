// This program stands for a user's test that fakes time. Its arguments are the fake-timer library, whether that is
// installed "before" or "after" the import of the client, an endpoint, and a timeout. It prints the completed steps,
// and must exit by itself. transport/fake-timers.ci.processes.test.ts runs it and provides the node.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { mock } from "node:test";
import type { Client } from "@raftkv/client";

const [faker, moment, endpoint = "", timeout] = process.argv.slice(2);

interface FakeClock {
  uninstall(): void;
}

/** Fakes all that the faker can, and returns what restores it. */
function fake(): () => void {
  if (faker === "node:test") {
    mock.timers.enable();
    return () => mock.timers.reset();
  }
  const { install } = createRequire(import.meta.url)("@sinonjs/fake-timers") as { install: () => FakeClock };
  const clock = install();
  return () => clock.uninstall();
}

async function use(client: Client, step: string): Promise<void> {
  const watch = client.watch("k");
  await watch.started;
  // The node cuts its connections once for each new value of this key, so the client has to dial again.
  await client.put("cut", step);
  await client.put("k", step);
  assert.equal((await client.get("k"))?.text(), step);
  for await (const event of watch) if (event.kv?.text() === step) break;
  // The node never answers for this key.
  await assert.rejects(client.get("silent", { timeoutMs: 20 }), { name: "RaftKvError" });
  // The node answers no keep-alive, so only a timer can end the lease.
  const { signal } = await client.lease({ ttlSeconds: 0.1 }).catch(() => ({ signal: AbortSignal.abort() }));
  if (!signal.aborted) await new Promise((resolve) => signal.addEventListener("abort", resolve));
  done.push(step);
}

const done: string[] = [];
process.on("exit", () => console.log(done.join(", ")));

let restore = moment === "before" ? fake() : null;
const { connect } = await import("@raftkv/client");
restore ??= fake();
const options = { endpoints: [endpoint], timeoutMs: Number(timeout), connectTimeoutMs: Number(timeout) };

let hasTicked = false;
process.nextTick(() => (hasTicked = true));
const client = await connect(options);
await use(client, "faked before connect");
process.nextTick(() => (hasTicked = true));
await client.get("k");
assert.equal(hasTicked, faker === "node:test", "the program's own ticks stay faked");
restore();
await use(client, "restored");

const underWay = client.put("k", "under way");
restore = fake();
await underWay;
await use(client, "faked after connect");
await client.close();
done.push("closed");
restore();
