import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { PATIENCE_MS, metricOf } from "@raftkv/kit";
import { AS_DEPLOYED, startCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { untilAtRest } from "@raftkv/kit/harness/at-rest";
import { isLog, isWrite, syncsWritesToLog } from "../sync-order/log-file.js";
import { Strace, straceMissing } from "@raftkv/kit/harness/strace";
import type { SystemCall } from "@raftkv/kit/harness/strace";

/** The system calls that write or sync the log. */
const LOG_CALLS = "pwrite64,pwritev,fdatasync";
const CONNECTIONS = 8;
const VALUE = "v".repeat(256);
const KEYS = 10_000;

export interface GroupCommitOptions {
  readonly proposers: number;
  /** The number of sequential puts per proposer. */
  readonly puts: number;
  /** The number of puts per proposer in a second, slower run under strace. */
  readonly tracedPuts: number;
}

export interface SyncsOfPuts {
  /** The number of puts acknowledged to clients. */
  readonly acknowledged: number;
  /** The increase in `raftkv_proposals_committed_total`. */
  readonly committed: number;
  /** The increase in `raftkv_wal_fsyncs_total`. */
  readonly syncs: number;
}

export interface GroupCommit {
  readonly load: SyncsOfPuts;
  /** The run under strace, with the number of log syncs that strace saw. It is null if that run was skipped. */
  readonly traced: (SyncsOfPuts & { readonly seen: number }) | null;
}

export const ratioOf = ({ committed, syncs }: SyncsOfPuts): number => syncs / committed;

/** Counts the leader's log syncs while concurrent proposers write to a new three-node cluster. */
export async function checkGroupCommit(options: GroupCommitOptions): Promise<GroupCommit> {
  // Idle sealing is postponed so that every counted sync is caused by the puts. The election timeout is long because
  // strace slows the leader down.
  const cluster = await startCluster({
    ...AS_DEPLOYED,
    nodes: 3,
    env: {
      RAFTKV_WAL_SEAL_AFTER_MS: "60000",
      RAFTKV_ELECTION_TIMEOUT_MS: "3000",
    },
  });
  const traces = mkdtempSync(join(tmpdir(), "raftkv-strace-"));
  try {
    const leader = await cluster.leader();
    const endpoints = [cluster.endpoint(leader.name)];
    const clients = await Promise.all(
      Array.from({ length: CONNECTIONS }, () => connect({ endpoints, timeoutMs: PATIENCE_MS })),
    );
    await Promise.all(clients.map((client) => client.put("before", "the connection stands")));
    await untilAtRest(cluster);
    const load = await measure(cluster, leader.name, clients, options.proposers, options.puts);
    let traced: GroupCommit["traced"] = null;
    if (straceMissing("attach") === null) {
      const strace = await Strace.attach(leader.pid, join(traces, leader.name), LOG_CALLS);
      const isSync = syncsWritesToLog(leader.pid) ? isWrite : ({ name }: SystemCall) => name === "fdatasync";
      const counted = await measure(cluster, leader.name, clients, options.proposers, options.tracedPuts);
      const calls = await strace.detach();
      const seen = calls.filter((call) => isLog(call.target) && call.result >= 0 && isSync(call)).length;
      traced = { ...counted, seen };
    }
    if ((await cluster.leader()).term !== leader.term) throw new Error("the leader changed meanwhile");
    await Promise.all(clients.map((client) => client.close()));
    return { load, traced };
  } finally {
    await cluster.close();
    rmSync(traces, { recursive: true, force: true });
  }
}

async function measure(
  cluster: NodeProcesses,
  leader: string,
  clients: readonly Client[],
  proposers: number,
  puts: number,
): Promise<SyncsOfPuts> {
  const count = (name: string): Promise<number> => metricOf(cluster.endpoint(leader), name);
  const syncsBefore = await count("raftkv_wal_fsyncs_total");
  const committedBefore = await count("raftkv_proposals_committed_total");
  await Promise.all(
    Array.from({ length: proposers }, async (_, proposer) => {
      const client = clients[proposer % clients.length] as Client;
      for (let i = 0; i < puts; i += 1) await client.put(`k${(proposer * puts + i) % KEYS}`, VALUE);
    }),
  );
  // The leader may finish its own sync of the last entries after it has acknowledged them.
  await untilAtRest(cluster);
  const syncs = await count("raftkv_wal_fsyncs_total");
  return {
    acknowledged: proposers * puts,
    committed: (await count("raftkv_proposals_committed_total")) - committedBefore,
    syncs: syncs - syncsBefore,
  };
}
