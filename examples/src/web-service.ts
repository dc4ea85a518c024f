// A web service whose three copies are their own cluster. They share feature flags, and run a nightly job once.
// Start each copy in its own terminal:
//
//     PORT=8001 node examples/dist/web-service.js a
//     PORT=8002 node examples/dist/web-service.js b
//     PORT=8003 node examples/dist/web-service.js c
//
//     curl -X PUT -d on 127.0.0.1:8001/flags/dark-mode
//     curl 127.0.0.1:8003/flags
import { createServer } from "node:http";
import type { IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { compare, put } from "raftkv";
import { embedNode } from "raftkv/embed";
import type { EmbedOptions } from "raftkv/embed";

const MEMBERS = {
  a: { peer: "127.0.0.1:7511", client: "127.0.0.1:7411" },
  b: { peer: "127.0.0.1:7512", client: "127.0.0.1:7412" },
  c: { peer: "127.0.0.1:7513", client: "127.0.0.1:7413" },
};
const { env } = process;
const name = process.argv[2] ?? "a";
/** The job is due at midnight UTC. Set JOB_EVERY_MS=5000 to watch it run. */
const JOB_EVERY_MS = Number(env["JOB_EVERY_MS"] ?? 24 * 3_600_000);

// Neither call waits for the other copies, so they may start in any order.
const node = await embedNode({
  name,
  dataDir: env["DATA_DIR"] ?? `web-data/${name}`,
  members: env["MEMBERS"] === undefined ? MEMBERS : (JSON.parse(env["MEMBERS"]) as EmbedOptions["members"]),
});
const client = await node.client();
const stopping = new AbortController();
const { signal } = stopping;

/** Repeats `task` until the service stops, so that an outage of the cluster only delays it. */
async function keepDoing(task: () => Promise<void>): Promise<void> {
  while (!signal.aborted) {
    try {
      await task();
    } catch (error) {
      if (signal.aborted) return;
      console.error(`${task.name}: ${(error as Error).message}`);
      await sleep(500);
    }
  }
}

/** Requests read the flags from this map, at no cost. A watch keeps it up to date. */
let flags = new Map<string, string>();

async function followFlags(): Promise<void> {
  const { entries, revision } = await client.getRange({ prefix: "flags/" });
  flags = new Map(entries.map((entry) => [entry.key, entry.text()]));
  for await (const event of client.watch({ prefix: "flags/" }, { fromRevision: revision + 1, signal })) {
    if (event.kind === "put") flags.set(event.key, event.kv.text());
    else flags.delete(event.key);
  }
}

/** The election lets one copy do the work. Another takes over 3 s after that copy has fallen silent. */
async function leadJobs(): Promise<void> {
  const election = client.election("jobs/leader", { ttlSeconds: 3 });
  const leadership = await election.campaign(name, { signal });
  try {
    while (!leadership.signal.aborted) {
      if (!(await runDueJob())) await sleep(Math.min(JOB_EVERY_MS / 4, 10_000), undefined, { signal });
    }
  } finally {
    await election.resign();
  }
}

/** Runs the job of the first night that has no report, so an outage skips no night. Returns false if none is due. */
async function runDueJob(): Promise<boolean> {
  const tonight = Math.floor(Date.now() / JOB_EVERY_MS);
  const last = await client.get("jobs/last-night");
  const night = last === null ? tonight : Number(last.text()) + 1;
  if (night > tonight) return false;
  console.log(`${name} starts the job of night ${night}`);
  const report = `${flags.size} flags are set`;
  // This copy may have been paused while another took over. The condition stores each night's report once even then.
  const { succeeded } = await client
    .txn()
    .if(compare(`reports/${night}`).createRevision.equals(0))
    .then(put(`reports/${night}`, report), put("jobs/last-night", String(night)))
    .commit();
  if (succeeded) console.log(`${name} has finished the job of night ${night}`);
  return true;
}

async function answer(request: IncomingMessage): Promise<[status: number, body: unknown]> {
  const { method, url = "" } = request;
  if (url === "/ready") return [200, await node.ready({ timeoutMs: 1_000 }).then(() => "ready")];
  if (url === "/flags") return [200, Object.fromEntries(flags)];
  if (method !== "PUT" || !url.startsWith("/flags/")) return [404, "not found"];
  const { revision } = await client.put(url.slice(1), await text(request));
  return [200, { revision }];
}

const server = createServer((request, response) => {
  void answer(request)
    .catch((error: Error) => [503, error.message] as const)
    .then(([status, body]) => response.writeHead(status).end(`${JSON.stringify(body)}\n`));
}).listen(Number(env["PORT"] ?? 8001), "127.0.0.1");

for (const stop of ["SIGINT", "SIGTERM"]) process.once(stop, () => stopping.abort());
await Promise.all([keepDoing(followFlags), keepDoing(leadJobs)]);
// The node stops last, because the requests in progress still need it.
await new Promise((resolve) => server.close(resolve));
await node.close();
