import type { Argv } from "yargs";
import { postCheckpoint } from "@raftkv/launcher";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { CliError, EXIT } from "@raftkv/base/command";
import { withClient } from "../connect/cluster-request.js";
import type { ClusterOptions } from "../connect/cluster-request.js";
import { readPointOf, readPointOptions, revisionOf } from "../connect/read-point.js";
import type { ReadPointArguments } from "../connect/read-point.js";
import { namedCluster } from "../connect/endpoints.js";
import { requireAccess, requireOneCluster, readNodeRows } from "../connect/node-table.js";
import type { NodeRow } from "../connect/node-table.js";
import { wholeNumber } from "../input/numbers.js";
import { say, sayJson, sayTable } from "../output/output.js";
import { historyCommand } from "./admin/history.js";
import { leasesCommand } from "./admin/leases.js";
import { resumeExpiryCommand } from "./admin/resume-expiry.js";
import { clusterOptions, requiredOperand, timeoutOption } from "../input/shared-options.js";
import { nodeAccess, unavailable } from "../connect/node-access.js";

/** Asks each node for its status. `hash` also asks for hashes: of the current state if true, or at a revision. */
async function readMemberRows(
  context: Context,
  argv: ClusterOptions,
  hash: boolean | number,
): Promise<readonly NodeRow[]> {
  const { access, endpoints } = await nodeAccess(context, argv);
  const rows = await readNodeRows(endpoints, { ...access, hash });
  requireAccess(rows);
  // Nothing may be changed or compared if the endpoints belong to different clusters.
  requireOneCluster(rows, namedCluster(argv, context.env));
  return rows;
}

/** Prints the reason for each member that failed, and throws UNAVAILABLE if there was any. */
function requireAllSucceeded(
  context: Context,
  argv: ClusterOptions,
  rows: readonly {
    readonly name: string | null;
    readonly endpoint: string;
    readonly reason: string | null;
  }[],
): void {
  const failedRows = rows.filter(({ reason }) => reason !== null);
  for (const { name, endpoint, reason } of failedRows) context.err.write(`${name ?? endpoint}: ${reason}\n`);
  if (failedRows.length === 0) return;

  const names = failedRows.map(({ name, endpoint }) => name ?? endpoint).join(", ");
  throw unavailable(context, argv, `failed on ${names}`);
}

async function checkpoint(context: Context, argv: ClusterOptions): Promise<ExitCode> {
  const { access } = await nodeAccess(context, argv);
  const nodes = await readMemberRows(context, argv, false);
  const rows = await Promise.all(
    nodes.map(async ({ endpoint, name, reachable, reason, route }) => {
      const reply = reachable ? await postCheckpoint(route, access) : null;
      if (reply?.ok === false) requireAccess([reply]);
      return {
        name,
        endpoint,
        index: reply?.ok === true ? reply.value.index : null,
        tookMs: reply?.ok === true ? reply.value.tookMs : null,
        reason: reply?.ok === false ? reply.reason : reason,
      };
    }),
  );
  if (argv.json) sayJson(context, rows);
  else {
    const cells = rows.map(({ endpoint, index, name, tookMs }) => [name, endpoint, index, tookMs]);
    await sayTable(context, ["name", "client", "index", "took ms"], cells);
  }
  requireAllSucceeded(context, argv, rows);
  return EXIT.done;
}

/** Describes two members whose hashes differ at the same index or revision, or returns null if all agree. */
function describeMismatch(rows: readonly HashRow[]): string | null {
  for (const member of rows) {
    const rowWithOtherContents = rows.find(
      (row) => row.revision === member.revision && row.contentsHash !== member.contentsHash,
    );
    if (member.revision !== null && rowWithOtherContents !== undefined)
      return `${member.name} and ${rowWithOtherContents.name} differ at revision ${member.revision}`;
    const rowWithOtherState = rows.find((row) => row.index === member.index && row.hash !== member.hash);
    if (member.index !== null && rowWithOtherState !== undefined)
      return `${member.name} and ${rowWithOtherState.name} differ at index ${member.index}`;
  }
  return null;
}

interface HashRow {
  readonly name: string | null;
  readonly endpoint: string;
  readonly witness: boolean | null;
  readonly index: number | null;
  readonly hash: string | null;
  readonly revision: number | null;
  readonly contentsHash: string | null;
  readonly reason: string | null;
}

function hashRow({ endpoint, name, reason, status }: NodeRow): HashRow {
  const noData =
    "it returned no hash: it has not joined a cluster, is receiving a snapshot, or does not have that revision";
  return {
    name,
    endpoint,
    witness: status?.witness ?? null,
    index: status?.stateHashIndex ?? null,
    hash: status?.stateHash ?? null,
    revision: status?.hashRevision ?? null,
    contentsHash: status?.hash ?? null,
    reason: status !== null && status.hash === null && !status.witness ? noData : reason,
  };
}

async function hash(context: Context, argv: ClusterOptions & ReadPointArguments): Promise<ExitCode> {
  const point = readPointOf(argv);
  const requestedRevision =
    typeof point === "number"
      ? point
      : await withClient(context, argv, (client) => revisionOf(context, client, point));
  const rows = (await readMemberRows(context, argv, requestedRevision === 0 ? true : requestedRevision)).map(
    hashRow,
  );
  const mismatch = describeMismatch(rows);
  const indexes = new Set(rows.flatMap(({ index }) => (index === null ? [] : [index])));
  if (argv.json) sayJson(context, rows);
  else {
    const cells = rows.map((row) => [
      row.name,
      row.endpoint,
      row.index,
      row.hash,
      row.revision,
      row.contentsHash,
    ]);
    await sayTable(context, ["name", "client", "index", "state hash", "revision", "contents hash"], cells);
  }
  if (mismatch !== null) throw new CliError("HASHES_DIFFER", EXIT.negative, mismatch);
  requireAllSucceeded(context, argv, rows);
  if (indexes.size > 1)
    context.err.write(
      "the nodes are at different indexes, so their hashes cannot be compared: give --revision, or retry once writes have paused and every member has caught up\n",
    );
  return EXIT.done;
}

async function compact(
  context: Context,
  argv: ClusterOptions & { readonly revision: string },
): Promise<ExitCode> {
  const requestedRevision = argv.revision === "now" ? null : wholeNumber("REVISION", argv.revision, 1);
  const { floor } = await withClient(context, argv, async (client, timeoutMs) => {
    // An empty transaction returns the current revision.
    const revision = requestedRevision ?? (await client.txn().commit({ timeoutMs })).revision;
    return client.compact(revision, { timeoutMs }).catch((error: NodeJS.ErrnoException) => {
      // Nothing has been written since the last compaction, so the history is gone as wanted.
      if (requestedRevision === null && error.code === "COMPACTED") return { floor: revision };
      throw error;
    });
  });
  if (argv.json) sayJson(context, { floor });
  else say(context, `compacted: ${floor} is the oldest revision that can be read`);
  return EXIT.done;
}

export function register(parser: Argv, chosen: Chosen): Argv {
  for (const add of [historyCommand, leasesCommand, resumeExpiryCommand]) add(parser, chosen);
  return parser
    .usage("$0 admin <command>\n\nMaintenance and disaster recovery.")
    .command(
      "checkpoint",
      "sync every node's store to disk and truncate its log",
      (command) =>
        clusterOptions(command, "how long to wait for each node").example(
          "$0 admin checkpoint",
          "before a planned shutdown, or to free log space",
        ),
      chosen.runs(checkpoint),
    )
    .command(
      "compact <revision>",
      "discard the history before a revision",
      (command) =>
        clusterOptions(command)
          .positional("revision", requiredOperand("the oldest revision to keep, or now for the current one"))
          .example("$0 admin compact 1000", "reads and watches of revisions below 1000 will fail")
          .example("$0 admin compact now", "free the space of all old versions and deleted keys"),
      chosen.runs(compact),
    )
    .command(
      "hash",
      "compare the nodes' data hashes; exits with 1 if they differ",
      (command) =>
        readPointOptions(clusterOptions(command), "hash the keys at", "the current state")
          .option("timeout", timeoutOption("10m", "how long to wait for each node"))
          .epilogue("Each node reads its whole store to compute the hash.")
          .example("$0 admin hash", "equal hashes at the same index mean equal state")
          .example("$0 admin hash --revision 1000", "compare the keys at one revision, while writes continue")
          .example("$0 admin hash --json", "an array with one object per node"),
      chosen.runs(hash),
    );
}
