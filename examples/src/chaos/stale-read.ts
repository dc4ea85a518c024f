// Reads back what it has written. A serializable read may come from a node that has fallen behind.
import { setTimeout as sleep } from "node:timers/promises";
import { check, isCareless, key, open, retried } from "./common.js";

const client = await open();
const consistency = isCareless ? "serializable" : "linearizable";

for (let order = 1; order <= 50; order += 1) {
  await retried(() => client.put(`${key}/${order}`, "paid"));
  const found = await retried(() => client.get(`${key}/${order}`, { consistency }));
  check(found !== null, `order ${order} was paid, but is not found`);
  await sleep(200);
}
await client.close();
