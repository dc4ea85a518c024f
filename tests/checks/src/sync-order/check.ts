import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LIGHT_NODES } from "@raftkv/kit/harness/light-nodes";
import { connect } from "@raftkv/client";
import { PATIENCE_MS, until } from "@raftkv/kit";
import { AS_DEPLOYED, startCluster } from "@raftkv/kit/cluster";
import { untilAtRest } from "@raftkv/kit/harness/at-rest";
import { isLog, isWrite, syncsWritesToLog } from "./log-file.js";
import { Strace } from "@raftkv/kit/harness/strace";
import type { SystemCall } from "@raftkv/kit/harness/strace";

export type Mode = "sync" | "nosync";

export interface NodeOrder {
  readonly name: string;
  readonly leads: boolean;
  /** The time from this node's log sync to the reply. It is negative if the sync was later, and null if none ran. */
  readonly syncedBeforeReplyMs: number | null;
  /** The number of writes to LevelDB's own log. `storeSyncs` counts its syncs. */
  readonly storeWrites: number;
  readonly storeSyncs: number;
}

/** The disk activity that one put caused on each node. */
export interface SyncOrder {
  readonly mode: Mode;
  readonly nodes: readonly NodeOrder[];
  /** Whether a majority had synced the entry before the leader sent the reply. */
  readonly durableBeforeReply: boolean;
  /** Whether the store was synced on every node in mode `sync`, and on no node in mode `nosync`. */
  readonly storeAsConfigured: boolean;
}

const SYNCS = new Set(["fsync", "fdatasync"]);
const SENDS = new Set(["write", "writev", "sendto", "sendmsg"]);

const isStoreLog = (call: SystemCall): boolean =>
  /\/groups\/1\/store-\d+\/(latest\/)?\d+\.log$/.test(call.target);

const isLogWrite = (call: SystemCall): boolean => isWrite(call) && isLog(call.target);

const isStoreWrite = (call: SystemCall): boolean => isWrite(call) && isStoreLog(call);

const isStoreSync = (call: SystemCall): boolean => SYNCS.has(call.name) && isStoreLog(call);

/** One node's trace. */
interface Seen {
  readonly calls: readonly SystemCall[];
  readonly syncsWrites: boolean;
}

interface Put {
  readonly leader: string;
  readonly endpoint: string;
  /** The time of the request in seconds since the epoch, like strace's timestamps. */
  readonly askedAt: number;
}

/** Traces all nodes of a new cluster during one put. */
export async function checkSyncOrder(mode: Mode): Promise<SyncOrder> {
  // Idle sealing and checkpoints are postponed so that all traced writes belong to the put. The election timeout is
  // long because strace slows the leader down.
  const cluster = await startCluster({
    ...AS_DEPLOYED,
    nodes: 3,
    env: {
      ...LIGHT_NODES,
      FSM_SYNC_MODE: mode,
      RAFTKV_WAL_SEAL_AFTER_MS: "60000",
      RAFTKV_CHECKPOINT_INTERVAL_MS: "600000",
      RAFTKV_ELECTION_TIMEOUT_MS: "3000",
    },
  });
  const traces = mkdtempSync(join(tmpdir(), "raftkv-strace-"));
  try {
    const leader = await cluster.leader();
    const client = await connect({
      endpoints: [cluster.endpoint(leader.name)],
      // Avoid pings, because a pong would be mistaken for the reply to the put.
      silenceTimeoutMs: 60_000,
      timeoutMs: PATIENCE_MS,
    });
    await client.put("before", "the connection stands, and everything was used once");
    await untilAtRest(cluster);
    const watched = await Promise.all(
      cluster.names.map(async (name) => {
        const { pid } = await cluster.status(name);
        const strace = await Strace.attach(pid, join(traces, name));
        return { name, strace, syncsWrites: syncsWritesToLog(pid) };
      }),
    );
    const askedAt = Date.now() / 1_000;
    const { revision } = await client.put("key", "value");
    // The put counts as applied as soon as it is readable, so also wait for the store's write or sync.
    const isDone = mode === "sync" ? isStoreSync : isStoreWrite;
    await until(
      "every replica has applied the put, and its log and its store have written it",
      async () => {
        const all = await Promise.all(cluster.names.map((name) => cluster.status(name)));
        const applied = all.every((status) => status.revision >= revision);
        const traced = watched.map(({ strace }) => strace.calls());
        return applied && traced.every((calls) => calls.some(isLogWrite) && calls.some(isDone)) ? true : null;
      },
      { everyMs: 100 },
    );
    const seen = new Map<string, Seen>();
    for (const { name, strace, syncsWrites } of watched)
      seen.set(name, { calls: await strace.detach(), syncsWrites });
    await client.close();
    return judge(mode, { leader: leader.name, endpoint: cluster.endpoint(leader.name), askedAt }, seen);
  } finally {
    await cluster.close();
    rmSync(traces, { recursive: true, force: true });
  }
}

function judge(mode: Mode, { leader, endpoint, askedAt }: Put, seen: ReadonlyMap<string, Seen>): SyncOrder {
  const led = seen.get(leader)?.calls ?? [];
  if (!led.some(isLogWrite)) throw new Error("the leader was not seen to write its log");
  // Search from the time of the request, because fast followers can let the reply precede the leader's own write.
  const reply = led.find(
    (call) => SENDS.has(call.name) && call.target.includes(`[${endpoint}->`) && call.startedAt >= askedAt,
  );
  if (reply === undefined) throw new Error("the leader was not seen to answer");
  const nodes = [...seen].map(([name, own]) => orderOf(name, name === leader, own, reply.startedAt));
  const before = nodes.filter((node) => (node.syncedBeforeReplyMs ?? -1) >= 0).length;
  const synced = nodes.filter((node) => node.storeSyncs > 0).length;
  return {
    mode,
    nodes,
    durableBeforeReply: before > nodes.length / 2,
    storeAsConfigured:
      nodes.every((node) => node.storeWrites > 0) && synced === (mode === "sync" ? nodes.length : 0),
  };
}

function orderOf(name: string, leads: boolean, { calls, syncsWrites }: Seen, replyAt: number): NodeOrder {
  const write = calls.find((call) => isLogWrite(call) && call.result > 0);
  const called = calls.find(
    (call) =>
      SYNCS.has(call.name) &&
      isLog(call.target) &&
      call.result === 0 &&
      write !== undefined &&
      call.startedAt >= write.endedAt,
  );
  const sync = syncsWrites ? write : called;
  return {
    name,
    leads,
    syncedBeforeReplyMs: sync === undefined ? null : (replyAt - sync.endedAt) * 1_000,
    storeWrites: calls.filter(isStoreWrite).length,
    storeSyncs: calls.filter(isStoreSync).length,
  };
}
