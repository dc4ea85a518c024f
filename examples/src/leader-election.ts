// Several copies of a program, of which one at a time does the work. Here two candidates in one process; in earnest each is a
// process of its own, on a machine of its own. Run it against a cluster:
//
//     node examples/dist/leader-election.js 127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403
import { compare, connect, put } from "raftkv";
import type { Client, Leadership } from "raftkv";

const endpoints = (process.argv[2] ?? "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403").split(",");
const STEPS = 3;

/**
 * Does one step of what only the leader may do. That this program was the leader a moment ago proves nothing: it may have been
 * paused for a minute, and another leads by now. So the write itself says "only if I still lead": the key of the leadership
 * was created at the revision that is its token, and is gone, or another one, once the leadership is lost.
 */
async function step(client: Client, { key, token }: Leadership, text: string): Promise<boolean> {
  const { succeeded } = await client
    .txn()
    .if(compare(key).createRevision.equals(token))
    .then(put("election/last-step", text))
    .commit();
  return succeeded;
}

/** Waits until it leads, works, and ends by `ending`. */
async function candidate(name: string, ending: "resigns" | "crashes"): Promise<void> {
  const client = await connect({ endpoints, clientName: name });
  // If it says goodbye the next one leads at once. If this process dies, that takes ttlSeconds; longer when the cluster changes
  // its own leader meanwhile, since each new one gives every lease its whole time again.
  const election = client.election("election/leader", { ttlSeconds: 2 });
  const leadership = await election.campaign(name);
  console.log(`${name} leads, with token ${leadership.token}`);
  for (let n = 1; n <= STEPS; n += 1) {
    // `signal` tells of the loss between two steps; the condition in `step` is what makes it safe.
    if (leadership.signal.aborted || !(await step(client, leadership, `${name}, step ${n}`))) {
      console.log(`${name} does not lead any more`);
      break;
    }
    console.log(`${name} did step ${n}`);
  }
  if (ending === "resigns") await election.resign();
  console.log(`${name} ${ending}`);
  // Without resigning the lease of the leadership runs out by itself: so it is for a process that is killed.
  await client.close();
  if (ending === "crashes") await tooLate(name, leadership);
}

/** What a leader that was paused would do when it wakes up: its write has no effect. */
async function tooLate(name: string, leadership: Leadership): Promise<void> {
  const client = await connect({ endpoints, clientName: name });
  try {
    // Its key is there as long as its lease lasts; the next one leads only after that.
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
