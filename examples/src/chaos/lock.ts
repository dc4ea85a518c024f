// Two workers print reports under a lock. One that has lost the lock goes on, and only the printer can stop it.
import { setTimeout as sleep } from "node:timers/promises";
import { check, isCareless, key, open, retried } from "./common.js";

/** This stands for a system outside the cluster. It notes whose page it has printed. */
const printed: number[] = [];

function print(token: number): void {
  const isFencedOff = !isCareless && token < Math.max(...printed);
  if (!isFencedOff) printed.push(token);
}

async function work(): Promise<void> {
  const client = await open();
  for (let report = 0; report < 2; report += 1) {
    const lock = await retried(() => client.lock(key));
    for (let page = 0; page < 25; page += 1) {
      await retried(() => client.get(`pages/${page}`));
      print(lock.token);
      await sleep(200);
    }
    await retried(() => lock.release());
  }
  await client.close();
}

await Promise.all([work(), work()]);
const isInOrder = printed.every((token, at) => token >= (printed[at - 1] ?? 0));
check(isInOrder, "the pages of two reports are mixed");
