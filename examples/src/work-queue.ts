// A work queue. Each order is stored together with its job, and each job's result is stored together with its end.
// Run it against a cluster:
//
//     node examples/dist/work-queue.js 127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403
import { connect, put } from "raftkv";

const endpoints = (
  process.argv[2] ??
  process.env["RAFTKV_ENDPOINTS"] ??
  "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403"
).split(",");
const JOBS = 30;
const client = await connect({ endpoints });
const invoices = client.queue<{ order: number }>("invoices");

try {
  await client.delete({ prefix: "invoice/" });
  for (let order = 1; order <= JOBS; order += 1) {
    // No order is paid without its job, and no job exists without its order.
    const job = invoices.job({ order }, { id: `order-${order}`, backoffMs: 100 });
    await client
      .txn()
      .then(put(`paid/${order}`, "yes"), job)
      .commit();
  }

  const results = client.watch({ prefix: "invoice/" });
  await results.started;
  const worker = invoices.work(
    ({ attempt, data: { order } }, tx) => {
      if (order % 10 === 0 && attempt === 1) throw new Error("the printer is out of paper");
      // A handler may run twice if its worker dies, but this write happens exactly once.
      tx.put(`invoice/${order}`, `printed in attempt ${attempt}`);
    },
    { concurrency: 4, onError: (error, job) => console.log(`${job?.id ?? "the worker"}: ${String(error)}`) },
  );
  let finished = 0;
  for await (const _event of results) if ((finished += 1) === JOBS) break;
  await worker.close();

  const { active, delayed, waiting } = await invoices.counts();
  const stored = await client.count({ prefix: "invoice/" });
  console.log(`${finished} jobs finished, ${stored} results, ${waiting + delayed + active} jobs left`);
} finally {
  await client.close();
}
