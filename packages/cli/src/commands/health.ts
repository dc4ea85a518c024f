// `raftkv health` prints a row for each node, and passes only if every member of the cluster is ready.
import type { Argv } from "yargs";
import { backupFailure } from "@raftkv/node/internal/light";
import type { Chosen, Context, ExitCode, Heading } from "@raftkv/base/command";
import { CliError, EXIT } from "@raftkv/base/command";
import { judgeNode } from "../connect/node-health.js";
import type { Health } from "../connect/node-health.js";
import { namedCluster } from "../connect/endpoints.js";
import { requireAccess, requireOneCluster, readNodeRows } from "../connect/node-table.js";
import type { NodeRow } from "../connect/node-table.js";
import { throughOf, warningsOf } from "../connect/node-warnings.js";
import { requireOneProcess } from "../connect/one-process.js";
import { sayJson, sayTable } from "../output/output.js";
import { markSetupFounded } from "../setup/keep-current.js";
import { clusterOptions, flagOption } from "../input/shared-options.js";
import type { ClusterOptions } from "../connect/cluster-request.js";
import { nodeAccess, unavailable } from "../connect/node-access.js";

/** Returns a line for each node that could be asked only through another one. */
function detours(nodes: readonly NodeRow[]): string[] {
  return nodes.flatMap((node) => {
    const through = throughOf(node);
    return through === null
      ? []
      : `${node.name} was asked through ${through}, because ${node.endpoint} does not lead to it from here`;
  });
}

/** Returns the names of the members that fail the command. `nodes` has the statuses, and `rows` the verdicts. */
function membersNotReady(nodes: readonly NodeRow[], rows: readonly Health[]): string[] {
  const failing = rows.flatMap((row) => (row.ready && row.reason === null ? [] : (row.name ?? row.endpoint)));
  // A member has no row if only other nodes have answered at its address.
  const unheard = nodes
    .flatMap(({ status }) => status?.members ?? [])
    .flatMap(({ client, name }) => (client === null || rows.some((row) => row.name === name) ? [] : name));
  // A new member that has not started has no row either. The node with the longest log knows best who is awaited.
  const [newest] = nodes
    .flatMap(({ status }) => (status?.awaitedVoters ? status : []))
    .sort((a, b) => b.lastIndex - a.lastIndex);
  return [...new Set([...failing, ...unheard, ...(newest?.awaitedVoters ?? [])])];
}

/** A node before 0.12.0 has no run id, and its probes do not say who answers. @throws {CliError} UNSUPPORTED_VERSION */
function requireRecentNodes(nodes: readonly NodeRow[]): void {
  const old = nodes.find(({ status }) => status !== null && status.runId === undefined)?.status;
  if (!old) return;
  const message = `${old.name} runs raftkv ${old.version}, which this command cannot check: stop all nodes and upgrade them, or use the command of 0.13.0`;
  throw new CliError("UNSUPPORTED_VERSION", EXIT.refused, message);
}

async function run(
  context: Context,
  argv: ClusterOptions & { readonly ignoreBackup: boolean },
): Promise<ExitCode> {
  const wanted = namedCluster(argv, context.env);
  const { access, endpoints } = await nodeAccess(context, argv);

  const nodes = await readNodeRows(endpoints, access);
  requireAccess(nodes.filter(({ denial }) => denial === "LOGIN_FAILED"));
  requireRecentNodes(nodes);
  const reports = await Promise.all(nodes.map((node) => judgeNode(node, { ...access, login: null })));
  const rows = reports.map(({ health }) => health);

  if (argv.json) sayJson(context, rows);
  else {
    const cells = rows.map((row) => [row.name, row.endpoint, row.healthy, row.ready, row.reason]);
    await sayTable(context, ["name", "client", "healthy", "ready", "why not"], cells);
  }
  const warnings = reports.flatMap(({ warning }) => warning ?? []);
  if (nodes.every(({ denial }) => denial !== undefined))
    warnings.push("only the nodes that have answered are checked, because the login may not read the status");
  for (const line of [...detours(nodes), ...warnings, ...warningsOf(nodes)]) context.err.write(`${line}\n`);

  requireOneCluster(nodes, wanted);
  const sightings = reports.flatMap(({ sighting }) => sighting ?? []);
  await requireOneProcess(nodes, access, sightings);
  const notReady = membersNotReady(nodes, rows);
  if (notReady.length === 0) {
    await markSetupFounded(context, argv);
    const statuses = nodes.flatMap(({ status }) => status ?? []);
    const failure = backupFailure(statuses);
    if (failure === null || argv.ignoreBackup) return EXIT.done;
    if (statuses.some(({ backup }) => backup?.failure?.code === "BACKUP_DIVERGED"))
      throw new CliError("BACKUP_DIVERGED", EXIT.negative, "the backup holds writes that the cluster lacks");
    throw new CliError("BACKUP_FAILING", EXIT.negative, `the backup fails: ${failure}`);
  }
  if (rows.some((row) => row.reachable))
    throw new CliError("NOT_READY", EXIT.negative, `not ready: ${notReady.join(", ")}`);
  throw unavailable(context, argv, "no node answers");
}

export function register(parser: Argv, chosen: Chosen, heading: Heading): Argv {
  return parser.command(
    heading.usage,
    heading.describe,
    (command) =>
      clusterOptions(command, "how long to wait for each node")
        .option("ignore-backup", flagOption("check only the members, as between two restarts"))
        .epilogue(
          'Exits with 0 if every member and the backup are in order, with 3 if no node answers, and otherwise fails and says why. "Why health fails" in docs/troubleshoot.md lists all reasons.',
        )
        .example("$0 health", "one row per node")
        .example("$0 health --endpoints 127.0.0.1:7401 --json", "check all members through one address"),
    chosen.runs(run),
  );
}
