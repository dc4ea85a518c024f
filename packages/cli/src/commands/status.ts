import type { NodeStatus } from "@raftkv/node";
import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode, Heading } from "@raftkv/base/command";
import { EXIT } from "@raftkv/base/command";
import { namedCluster } from "../connect/endpoints.js";
import { requireAccess, requireOneCluster, readNodeRows } from "../connect/node-table.js";
import type { NodeRow } from "../connect/node-table.js";
import { backupLines, warningsOf } from "../connect/node-warnings.js";
import { requireOneProcess } from "../connect/one-process.js";
import { fitsTerminal, sayColumns, sayJson, sayTable } from "../output/output.js";
import type { Cell } from "../output/output.js";
import { endpointOptions, flagOption, jsonOption, timeoutOption } from "../input/shared-options.js";
import { nodeAccess, unavailable } from "../connect/node-access.js";

const HEADS = ["name", "client", "role", "term", "commit", "applied", "revision", "hash"];
const HASH_DIGITS = 16;

/** Raft calls a member without a vote a follower too. A restarted voter knows of its vote only once it has a leader. */
function isLearner({ failure, leader, role, voting }: NodeStatus): boolean {
  return role === "follower" && !voting && leader !== null && failure === null;
}

function cells({ name, endpoint, status }: NodeRow, hashDigits: number): readonly Cell[] {
  if (status === null) return [name, endpoint, "unreachable", null, null, null, null, null];
  const role = isLearner(status) ? "learner" : status.role;
  const { term, commitIndex, appliedIndex, revision, hash, hashRevision } = status;
  return [
    name,
    endpoint,
    status.witness ? `${role} (witness)` : status.healing ? `${role} (healing)` : role,
    term,
    commitIndex,
    appliedIndex,
    // The revision shown is the one at which the hash was computed. Under load, the node's `revision` may be newer.
    hashRevision ?? revision,
    hash?.slice(0, hashDigits),
  ];
}

/**
 * The sync mode is shown only if a node uses `sync`. Showing the default, `nosync`, would wrongly suggest that writes
 * are not durable, although the log is always synced. The versions are shown while they differ.
 */
async function sayRows(context: Context, rows: readonly NodeRow[]): Promise<void> {
  const hasMode = rows.some(({ status }) => status?.fsmSyncMode === "sync");
  const isMixed = new Set(rows.flatMap(({ status }) => status?.version ?? [])).size > 1;
  const table = (modeHead: string, hashDigits: number): [readonly string[], Cell[][]] => [
    [...HEADS, ...(hasMode ? [modeHead] : []), ...(isMixed ? ["version"] : [])],
    rows.map((row) => [
      ...cells(row, hashDigits),
      ...(hasMode ? [row.status?.fsmSyncMode] : []),
      ...(isMixed ? [row.status?.version] : []),
    ]),
  ];
  const whole = table("fsm_sync_mode", HASH_DIGITS);
  if (fitsTerminal(context, ...whole)) await sayTable(context, ...whole);
  else sayColumns(context, ...table("mode", HASH_DIGITS / 2));
}

/** Returns a node's JSON row, which has the same fields whether or not the node was reachable. */
function json({ name, endpoint, reachable, reason, status }: NodeRow) {
  return {
    name,
    endpoint,
    reachable,
    reason,
    role: status?.role ?? null,
    witness: status?.witness ?? null,
    learner: status && isLearner(status),
    term: status?.term ?? null,
    leader: status?.leader ?? null,
    commit: status?.commitIndex ?? null,
    applied: status?.appliedIndex ?? null,
    last: status?.lastIndex ?? null,
    revision: status?.revision ?? null,
    keys: status?.keys ?? null,
    hash: status?.hash ?? null,
    hashRevision: status?.hashRevision ?? null,
    hashComparedIndex: status?.hashComparedIndex ?? null,
    hashAlarm: status?.hashAlarm ?? null,
    clockAlarm: status?.clockAlarm ?? null,
    foreignMembers: status?.foreignMembers ?? null,
    expiryHeld: status?.expiryHeld ?? null,
    history: status?.history ?? null,
    backup: status?.backup ?? null,
    backupPromise: status?.backupPromise ?? null,
    logFormat: status?.logFormat ?? null,
    leaderLeases: status?.leaderLeases ?? null,
    leaseRemainingMs: status?.leaseRemainingMs ?? null,
    failure: status?.failure ?? null,
    healing: status?.healing ?? null,
    mode: status?.fsmSyncMode ?? null,
    pid: status?.pid ?? null,
    serverId: status?.serverId ?? null,
    clusterId: status?.clusterId ?? null,
    version: status?.version ?? null,
    uptimeSeconds: status?.uptimeSeconds ?? null,
  };
}

export function register(parser: Argv, chosen: Chosen, heading: Heading): Argv {
  return parser.command(
    heading.usage,
    heading.describe,
    (command) =>
      endpointOptions(command)
        .option("timeout", timeoutOption("5s", "how long to wait for each node"))
        .option("hash", flagOption("hash every store, however large it is"))
        .option("json", jsonOption)
        .example("$0 status", "equal hashes at the same revision mean equal data")
        .example("$0 status --endpoints 127.0.0.1:7401", "one address is enough to see every member")
        .example("$0 status --json", "an array with one object per node"),
    chosen.runs(async (context, argv): Promise<ExitCode> => {
      const wanted = namedCluster(argv, context.env);
      const { access, endpoints } = await nodeAccess(context, argv);
      const rows = await readNodeRows(endpoints, { ...access, hash: argv.hash || "quick" });
      requireAccess(rows);
      if (argv.json) sayJson(context, rows.map(json));
      else {
        await sayRows(context, rows);
        for (const { name, endpoint, reason } of rows)
          if (reason !== null) context.err.write(`${name ?? endpoint} cannot be reached: ${reason}\n`);
        for (const line of [...backupLines(rows), ...warningsOf(rows)]) context.err.write(`${line}\n`);
      }
      requireOneCluster(rows, wanted);
      await requireOneProcess(rows, access);
      if (rows.some((row) => row.reachable)) return EXIT.done;
      throw unavailable(context, argv, "no node answers");
    }),
  );
}
