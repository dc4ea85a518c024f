// Charges a card for each order. A job runs again if its worker has lost the lease, even after the charge.
import { setTimeout as sleep } from "node:timers/promises";
import { check, isCareless, key, open, retried } from "./common.js";

const ORDERS = 20;
/** These stand for a payment service, which ignores a charge whose idempotency key it has seen. */
const idempotencyKeys = new Set<string>();
let charges = 0;

async function charge(idempotencyKey?: string): Promise<void> {
  if (idempotencyKey === undefined || !idempotencyKeys.has(idempotencyKey)) charges += 1;
  if (idempotencyKey !== undefined) idempotencyKeys.add(idempotencyKey);
  await sleep(500);
}

const client = await open();
const queue = client.queue(key);
for (let order = 1; order <= ORDERS; order += 1) await retried(() => queue.add({}, { id: `order-${order}` }));

const worker = queue.work((job) => (isCareless ? charge() : charge(job.id)));
for (let left = ORDERS; left > 0; await sleep(500)) {
  const { active, delayed, waiting } = await retried(() => queue.counts());
  left = active + delayed + waiting;
}
check(charges === ORDERS, `${ORDERS} orders have caused ${charges} charges`);
await worker.close();
await client.close();
