// Counts with a read-modify-write that is retried. The careless form fails under faults, and the other one passes:
//
//     raftkv chaos -- node examples/dist/tally.js careless
//     raftkv chaos -- node examples/dist/tally.js
import { setTimeout as sleep } from "node:timers/promises";
import { RaftKvError, compare, connect, put } from "raftkv";

const endpoints = (process.env["RAFTKV_ENDPOINTS"] ?? "127.0.0.1:7401").split(",");
const isCareless = process.argv[2] === "careless";
const endMs = Date.now() + 25_000;
// The timeout is shorter than a failover. With a longer one, the client would hide most faults by itself.
const client = await retried(() => connect({ endpoints, timeoutMs: 100 }));

async function retried<T>(act: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await act();
    } catch (error) {
      if (!(error instanceof RaftKvError && (error.retryable || error.code === "OUTCOME_UNKNOWN")))
        throw error;
    }
  }
}

const read = async (key: string): Promise<number> => Number((await client.get(key))?.text() ?? 0);

/** A put that timed out may have been applied. The next attempt then reads its result, and adds one more. */
async function addCarelessly(key: string): Promise<void> {
  await retried(async () => client.put(key, String((await read(key)) + 1)));
}

/** Only one attempt can find the version that was read. The key has one writer, so a failed compare means "done". */
async function add(key: string): Promise<void> {
  const found = await retried(() => client.get(key));
  const next = String(Number(found?.text() ?? 0) + 1);
  const isUnchanged = compare(key).version.equals(found?.version ?? 0);
  await retried(() => client.txn().if(isUnchanged).then(put(key, next)).commit());
}

async function count(key: string): Promise<void> {
  let added = 0;
  for (; Date.now() < endMs; added += 1) {
    await (isCareless ? addCarelessly(key) : add(key));
    await sleep(Math.random() * 20);
  }
  const stored = await retried(() => read(key));
  if (stored === added) return;
  console.error(`${key} is ${stored} after ${added} additions`);
  process.exitCode = 1;
}

await Promise.all(Array.from({ length: 32 }, (_, at) => count(`tally/${at}`)));
await client.close();
