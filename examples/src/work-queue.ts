// A job queue. An appender adds the jobs in order through a pipeline, and workers finish each job exactly once.
// Run it against a cluster:
//
//     node examples/dist/work-queue.js 127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403
import { compare, connect, del, put } from "raftkv";
import type { Client, Lease } from "raftkv";

const endpoints = (process.argv[2] ?? "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403").split(",");
const JOBS = 30;
const WORKERS = 3;
const client = await connect({ endpoints });

/**
 * `append` waits only while the pipeline is full, so there is no round trip between jobs. They are still applied in
 * order and exactly once, even across reconnects and leader changes.
 */
async function produce(): Promise<void> {
  const appender = client.appender({ pipelineSize: 4 });
  for (let n = 1; n <= JOBS; n += 1) {
    const id = String(n).padStart(6, "0");
    // A batch is atomic, so no job exists without being counted.
    await appender.append([put(`jobs/${id}`, `job ${n}`), put("jobs-made", String(n))], (_result, error) => {
      if (error !== null) console.error(`job ${n}: ${error.code}, ${error.message}`);
    });
  }
  // When this resolves, a majority of the nodes has every job on disk.
  await appender.close();
}

/** Claims an unclaimed job. The claim expires with the lease, so other workers take over the job of a dead worker. */
async function claim(worker: string, lease: Lease): Promise<{ id: string; text: string } | null> {
  for await (const job of client.range({ prefix: "jobs/" })) {
    const id = job.key.slice("jobs/".length);
    const { succeeded } = await client
      .txn()
      .if(compare(job.key).version.greaterThan(0), compare(`claims/${id}`).version.equals(0))
      .then(put(`claims/${id}`, worker, { lease }))
      .commit();
    if (succeeded) return { id, text: job.text() };
  }
  return null;
}

/** Atomically stores the result and deletes the job and its claim, provided this worker still holds the claim. */
async function finish(client: Client, worker: string, id: string): Promise<boolean> {
  const steps = [put(`done/${id}`, worker), del(`jobs/${id}`), del(`claims/${id}`)];
  const { succeeded } = await client
    .txn()
    .if(compare(`claims/${id}`).value.equals(worker))
    .then(...steps)
    .commit();
  return succeeded;
}

async function work(worker: string): Promise<number> {
  const lease = await client.lease({ ttlSeconds: 10 });
  let done = 0;
  for (;;) {
    const job = await claim(worker, lease);
    if (job === null) break;
    // The real work would go here. It may run twice if a worker dies, but the job is finished only once.
    if (await finish(client, worker, job.id)) done += 1;
  }
  await lease.revoke();
  return done;
}

try {
  await client.delete({ prefix: "done/" });
  await produce();
  const counts = await Promise.all(Array.from({ length: WORKERS }, (_, n) => work(`worker-${n + 1}`)));
  console.log(`finished by each worker: ${counts.join(", ")}`);
  const all = counts.reduce((sum, count) => sum + count, 0);
  const results = await client.count({ prefix: "done/" });
  console.log(
    `${all} jobs finished, ${results} results, ${await client.count({ prefix: "jobs/" })} jobs left`,
  );
} finally {
  await client.close();
}
