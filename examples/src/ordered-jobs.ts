// Runs each customer's jobs in order with ordered-queue.ts. Ann's first job fails once, and only she waits for it.
// Run it against a cluster:
//
//     node examples/dist/ordered-jobs.js 127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "raftkv";
import { OrderedQueue } from "./ordered-queue.js";

const endpoints =
  process.argv[2] ?? process.env["RAFTKV_ENDPOINTS"] ?? "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403";
const CUSTOMERS = ["ann", "bob", "zoë"];
const client = await connect({ endpoints });
const steps = new OrderedQueue<string>(client, "steps");

try {
  await client.delete({ prefix: "steps/" });
  for (const step of ["order", "pay", "ship"])
    for (const customer of CUSTOMERS) await client.stm((tx) => steps.add(tx, customer, step));

  const worker = steps.work(
    async (step, { attempt, id: customer }, tx) => {
      if (customer === "ann" && step === "order" && attempt === 1) throw new Error("the shop is closed");
      console.log(`${customer}: ${step}`);
      tx.put(`steps/${customer}`, `${(await tx.get(`steps/${customer}`))?.text() ?? ""} ${step}`);
    },
    { concurrency: 4, onError: (error, job) => console.log(`${job?.id ?? "the worker"}: ${String(error)}`) },
  );
  while ((await client.count({ prefix: "queues/steps/ordered/" })) > 0) await sleep(50);
  await worker.close();
  for (const customer of CUSTOMERS)
    console.log(`${customer} is done:${(await client.get(`steps/${customer}`))?.text()}`);
} finally {
  await client.close();
}
