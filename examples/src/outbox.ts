// An outbox: an order and its event are written in one transaction, and a worker sends each event once, although it crashes.
// Run it against a cluster:
//
//     node examples/dist/outbox.js 127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403
import { randomUUID } from "node:crypto";
import { append, connect, put } from "raftkv";

const endpoints = (
  process.argv[2] ??
  process.env["RAFTKV_ENDPOINTS"] ??
  "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403"
).split(",");
const ORDERS = 10;
const CRASH_AT = 4;
const cluster = await connect({ endpoints });
// Each run uses a fresh namespace, so it starts empty.
const client = cluster.namespace(`outbox-${randomUUID()}/`);
const events = client.stream("events");

/**
 * A stand-in for an external service. It is outside the transaction, so a crash can cause a second call. It must
 * recognize the duplicate by its id, as payment and mail services do with an idempotency key.
 */
const mails = new Map<string, string>();
function sendMail(id: string, text: string): void {
  if (mails.has(id)) console.log(`the mail "${text}" was sent before`);
  else mails.set(id, text);
}

/** Writes the order and its event atomically, so neither exists without the other. */
async function pay(order: number): Promise<void> {
  const event = { body: `order ${order} is paid`, headers: { type: "paid" } };
  await client
    .txn()
    .then(put(`order/${order}`, "paid"), append("events", [event]))
    .commit();
}

/** The handler's writes are committed together with the worker's position, so they take effect exactly once. */
function work(crashAt: number | null): Promise<void> {
  return events.consume(
    "mailer/position",
    async (record, tx) => {
      sendMail(record.id, record.text());
      if (record.seq === crashAt) throw new Error(`the worker crashes behind mail ${record.seq}`);
      const sent = Number((await tx.get("mailer/sent"))?.text() ?? 0);
      tx.put("mailer/sent", String(sent + 1));
    },
    { end: { seq: ORDERS } },
  );
}

try {
  const worker = work(CRASH_AT).catch((error: unknown) => {
    console.log((error as Error).message);
    return work(null);
  });
  for (let order = 1; order <= ORDERS; order += 1) await pay(order);
  await worker;
  const counted = (await client.get("mailer/sent"))?.text();
  console.log(`${ORDERS} orders paid, ${mails.size} mails sent, ${counted} counted`);
  await events.delete();
  for (const prefix of ["order/", "mailer/"]) await client.delete({ prefix });
} finally {
  await client.close();
}
