// Elects one of several copies of a program to do the work. Both candidates run in one process here; in production each
// would run on its own machine. Run it against a cluster:
//
//     node examples/dist/leader-election.js 127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403
import { compare, connect, put } from "raftkv";
import type { Client, Leadership } from "raftkv";

const endpoints = (
  process.argv[2] ??
  process.env["RAFTKV_ENDPOINTS"] ??
  "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403"
).split(",");
const STEPS = 3;

/**
 * Does one step of the leader's work. The process may have been paused while another took over, so the write is fenced:
 * it succeeds only if the leadership key still exists and its create revision equals the token.
 */
async function step(client: Client, { key, token }: Leadership, text: string): Promise<boolean> {
  const { succeeded } = await client
    .txn()
    .if(compare(key).createRevision.equals(token))
    .then(put("election/last-step", text))
    .commit();
  return succeeded;
}

/** Waits to be elected, works, and then resigns or crashes. */
async function candidate(name: string, ending: "resigns" | "crashes"): Promise<void> {
  const client = await connect({ endpoints, clientName: name });
  // If the leader resigns, the next candidate takes over at once. If it dies, the takeover takes ttlSeconds, or longer
  // if the cluster elects a new Raft leader meanwhile, because that restarts the TTL of every lease.
  const election = client.election("election/leader", { ttlSeconds: 2 });
  const leadership = await election.campaign(name);
  console.log(`${name} leads, with token ${leadership.token}`);
  for (let n = 1; n <= STEPS; n += 1) {
    // `signal` only reports the loss early. The condition in `step` is what makes the write safe.
    if (leadership.signal.aborted || !(await step(client, leadership, `${name}, step ${n}`))) {
      console.log(`${name} does not lead any more`);
      break;
    }
    console.log(`${name} did step ${n}`);
  }
  if (ending === "resigns") await election.resign();
  console.log(`${name} ${ending}`);
  // Closing without resigning leaves the lease to expire, as if the process had been killed.
  await client.close();
  if (ending === "crashes") await tooLate(name, leadership);
}

/** Acts like a leader that wakes up from a long pause. Its write has no effect. */
async function tooLate(name: string, leadership: Leadership): Promise<void> {
  const client = await connect({ endpoints, clientName: name });
  try {
    // The old leader's key exists until its lease expires. Only then can the next candidate lead.
    const { key } = leadership;
    while ((await client.get(key)) !== null) await new Promise((resolve) => setTimeout(resolve, 100));
    const done = await step(client, leadership, `${name}, too late`);
    console.log(
      done ? "a leader of the past wrote: this must not be" : `${name} wakes up too late, and writes nothing`,
    );
  } finally {
    await client.close();
  }
}

await Promise.all([candidate("anna", "crashes"), candidate("bert", "resigns")]);
