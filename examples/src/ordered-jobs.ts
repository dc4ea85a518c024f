// Delivers each tenant's events in order. Ann's first delivery fails once, and only she waits for it. Then a request that
// is sent twice makes one posting. Run it against a cluster:
//
//     node examples/dist/ordered-jobs.js 127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "raftkv";

const endpoints =
  process.argv[2] ?? process.env["RAFTKV_ENDPOINTS"] ?? "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403";
const TENANTS = ["ann", "bob", "zoë"];
/** This is a Standard Schema, as Zod and Valibot make them. */
const schema = {
  "~standard": {
    version: 1,
    vendor: "example",
    validate: (value: unknown) =>
      typeof value === "string" ? { value } : { issues: [{ message: "an event is a text" }] },
  },
} as const;

interface Posting {
  readonly cents: number;
}

const client = await connect({ endpoints });
const hooks = client.orderedQueue("hooks", { schema });
const ledger = client.orderedQueue<Posting, Posting, { receipt: string }>("ledger");

try {
  await client.delete({ prefix: "delivered/" });
  for (const tenant of TENANTS) {
    await hooks.add(tenant, "order");
    await client.stm(async (tx) => {
      tx.put(`paid/${tenant}`, "yes");
      await hooks.add(tx, tenant, "pay");
      await hooks.add(tx, tenant, "ship");
    });
  }

  hooks.work(
    async (job, tx) => {
      if (job.key === "ann" && job.data === "order" && job.attempt === 1)
        throw new Error("the shop is closed");
      console.log(`${job.key}: ${job.data.toUpperCase()}, with the idempotency key ${job.id}`);
      tx.put(`delivered/${job.key}`, `${(await tx.get(`delivered/${job.key}`))?.text() ?? ""} ${job.data}`);
    },
    {
      concurrency: 16,
      rate: { max: 100, perMs: 1_000 },
      onError: (error, job) => console.log(`${job?.id ?? "the worker"}: ${String(error)}`),
    },
  );
  for (const tenant of TENANTS) while ((await hooks.get(tenant)) !== null) await sleep(50);
  for (const tenant of TENANTS)
    console.log(`${tenant} is done:${(await client.get(`delivered/${tenant}`))?.text()}`);

  ledger.work(({ data, key }) => ({ receipt: `${data.cents} cents to ${key}` }));
  const [requestId, posting] = [randomUUID(), { cents: 100 }];
  for (const request of ["the request", "its repetition"]) {
    const { id, added } = await ledger.add("account-7", posting, {
      id: requestId,
      keepMs: 86_400_000,
      once: true,
    });
    const { result } = await ledger.wait(id);
    console.log(`${request} is ${added ? "added" : "known"}: ${result?.receipt}`);
  }
} finally {
  await client.close();
}
