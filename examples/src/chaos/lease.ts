// Announces a service for as long as it runs. A lost lease takes its key along, and only a registration puts it back.
import { setTimeout as sleep } from "node:timers/promises";
import { checkSoon, isCareless, key, open, retried } from "./common.js";

const client = await open();

if (isCareless)
  await retried(async () => client.put(key, "up", { lease: await client.lease({ ttlSeconds: 10 }) }));
else await client.register(key, "up");

for (let second = 0; second < 10; second += 1) {
  await sleep(1_000);
  await checkSoon(async () => (await client.get(key)) !== null, "the service runs, but is no longer listed");
}
await client.close();
