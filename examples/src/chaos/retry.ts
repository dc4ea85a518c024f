// Counts with a read and a write. A write whose reply is lost may have been applied.
import { setTimeout as sleep } from "node:timers/promises";
import { compare, put } from "raftkv";
import { check, isCareless, key, open, retried } from "./common.js";

const client = await open();
const read = async (): Promise<number> => Number((await client.get(key))?.text() ?? 0);

/** The second attempt reads the result of the first, and adds one more. */
async function addCarelessly(): Promise<void> {
  await retried(async () => client.put(key, String((await read()) + 1)));
}

/** Only one attempt can find the version that was read. The key has one writer, so a failed compare means "done". */
async function add(): Promise<void> {
  const found = await retried(() => client.get(key));
  const next = String(Number(found?.text() ?? 0) + 1);
  const isUnchanged = compare(key).version.equals(found?.version ?? 0);
  await retried(() => client.txn().if(isUnchanged).then(put(key, next)).commit());
}

for (let added = 1; added <= 50; added += 1) {
  await (isCareless ? addCarelessly() : add());
  const stored = await retried(read);
  check(stored === added, `the counter is ${stored} after ${added} additions`);
  await sleep(200);
}
await client.close();
