import { connect, put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { metricOf, until } from "@raftkv/kit";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import type { LossyScene } from "./lossy-links.js";

export interface KeptSessionOptions {
  readonly trials?: readonly Trial[];
  readonly log: (line: string) => void;
}

export interface KeptSessionVerdict {
  /** The number of snapshots installed by nodes that later became leader. */
  readonly installed: number;
  readonly wrong: readonly string[];
}

/** The number of log entries retained, and also the interval between checkpoints. */
const ENTRIES = 100;
const BATCH = 50;
const KEY = "session/counter";

/** The settings that the nodes need for `keepSession`. */
export const SHORT_LOGS = {
  RAFTKV_LOG_KEEP_ENTRIES: String(ENTRIES),
  RAFTKV_CHECKPOINT_ENTRIES: String(ENTRIES),
  RAFTKV_WAL_SEGMENT_BYTES: "64KiB",
  RAFTKV_LOG_KEEP_BYTES: "1MiB",
} as const;

/** The limits are generous because the machine may be busy. */
const PATIENT = { limitMs: 120_000, everyMs: 100 };

/** A short timeout lets a client that reached the wrong node give up, so that a new client can retry. */
const LOAD_TIMEOUT_MS = 10_000;

/** The ways in which the node that must answer the retry has recovered the session. */
const TRIALS = ["a snapshot", "a snapshot and a restart", "a restart of all"] as const;
type Trial = (typeof TRIALS)[number];

/**
 * Commits a write and withholds its response while nodes are restarted. The client keeps retrying, and finally reaches
 * a leader that restored the session from a snapshot or from its own disk (F3, S10). That leader must return the
 * original response.
 */
export async function keepSession(
  { links, nodes }: LossyScene,
  { log, trials = TRIALS }: KeptSessionOptions,
): Promise<KeptSessionVerdict> {
  let held = false;
  links.fate = () => (held ? "swallow" : "deliver");
  let client: Client | null = null;
  try {
    client = await links.connect();
    const wrong: string[] = [];
    let installed = 0;
    await client.put(KEY, "the session is open");
    for (const [i, trial] of trials.entries()) {
      const before = i + 1;
      await nodes.start();
      await nodes.converged();
      const away = trial === "a restart of all" ? null : await followerOf(nodes);
      if (away !== null) await nodes.kill(away);
      held = true;
      const answer = client
        .txn()
        .then(put(KEY, trial, { previous: true }))
        .commit();
      // The promise is awaited below. This avoids an unhandled rejection in the meantime.
      answer.catch(() => {});
      const first = await until(
        "the write is carried out",
        async () => {
          const own = await counterAt(nodes);
          return own.version > before ? own : null;
        },
        PATIENT,
      );
      if (away === null) {
        await restartAll(nodes);
      } else {
        await installOn(nodes, away);
        installed += 1;
        if (trial === "a snapshot and a restart") await restart(nodes, away);
        await makeLeader(nodes, away);
      }
      const { name } = await nodes.leader();
      held = false;
      const { results, revision } = await answer;
      const [result] = results;
      const told = result?.kind === "put" ? (result.previous?.version ?? 0) : -1;
      const now = await counterAt(nodes);
      log(`behind ${trial} ${name} leads: told ${told} at ${revision}, the counter is ${now.version}`);
      if (told !== before || revision !== first.modRevision) {
        const wanted = `the first answer was ${before} at ${first.modRevision}`;
        wrong.push(`behind ${trial}: ${wanted}, but told was ${told} at ${revision}`);
      }
      if (now.version !== before + 1) {
        wrong.push(`behind ${trial}: the counter is ${now.version}, not ${before + 1}`);
        break;
      }
    }
    return { installed, wrong };
  } finally {
    held = false;
    await client?.close();
  }
}

/** Runs `use` with a client that connects directly to the leader, bypassing the lossy links. */
async function withLeader<T>(
  nodes: NodeProcesses,
  use: (client: Client) => Promise<T>,
  timeoutMs = 60_000,
): Promise<T> {
  const { name } = await nodes.leader();
  const client = await connect({ endpoints: [nodes.endpoint(name)], timeoutMs });
  try {
    return await use(client);
  } finally {
    await client.close();
  }
}

function counterAt(
  nodes: NodeProcesses,
): Promise<{ readonly version: number; readonly modRevision: number }> {
  return withLeader(nodes, async (client) => (await client.get(KEY)) ?? { version: 0, modRevision: 0 });
}

async function load(client: Client): Promise<void> {
  await Promise.all(Array.from({ length: BATCH }, (_, i) => client.put(`load/${i}`, "x".repeat(256))));
}

async function followerOf(nodes: NodeProcesses): Promise<string> {
  const { name: leader } = await nodes.leader();
  return nodes.names.find((name) => name !== leader) ?? "";
}

async function restart(nodes: NodeProcesses, name: string): Promise<void> {
  await nodes.kill(name);
  nodes.spawn(name);
}

/** Compacts the write out of every log first, so that each node must restore the session from its checkpoint. */
async function restartAll(nodes: NodeProcesses): Promise<void> {
  await untilCut(nodes, nodes.names);
  await nodes.killAll();
  nodes.spawnMissing();
}

/** Writes until these nodes have compacted away every entry that is in the leader's log now. */
async function untilCut(nodes: NodeProcesses, names: readonly string[]): Promise<void> {
  const { lastIndex } = await nodes.leader();
  const firstIndex = (name: string) => metricOf(nodes.endpoint(name), "raftkv_raft_first_index");
  const look = async () => {
    // The load is retried on a timeout, because a redirect to a new leader leads through a link that drops responses.
    await withLeader(nodes, load, LOAD_TIMEOUT_MS);
    return Math.min(...(await Promise.all(names.map(firstIndex)))) > lastIndex ? true : null;
  };
  await until(`the logs begin behind ${lastIndex}`, look, PATIENT);
}

/** Compacts the other nodes' logs, then starts `away` and waits until it has caught up from a snapshot. */
async function installOn(nodes: NodeProcesses, away: string): Promise<void> {
  await untilCut(
    nodes,
    nodes.names.filter((name) => name !== away),
  );
  nodes.spawn(away);
  const look = async () => {
    const installs = await metricOf(nodes.endpoint(away), "raftkv_snapshots_received_total");
    const [back, led] = [await nodes.status(away), await nodes.leader()];
    return installs > 0 && back.appliedIndex >= led.appliedIndex - BATCH ? true : null;
  };
  await until(`${away} has installed a snapshot`, look, PATIENT);
}

/** Forces `wanted` to win: of the two nodes left running, only `wanted` has the newest entry (§3.6.1). */
async function makeLeader(nodes: NodeProcesses, wanted: string): Promise<void> {
  const { name: leader } = await nodes.leader();
  if (leader === wanted) return;
  const third = nodes.names.find((name) => name !== wanted && name !== leader) ?? "";
  await nodes.kill(third);
  // The leader may step down and `wanted` may win early. The put is then redirected through a link that drops
  // responses, so it needs a timeout and a retry.
  const putNewest = () => withLeader(nodes, (client) => client.put("newest", ""), LOAD_TIMEOUT_MS);
  await until("the two have an entry that the third lacks", putNewest, PATIENT);
  await nodes.kill(leader);
  nodes.spawn(third);
  await nodes.leader(({ name }) => name === wanted);
}
