import { setTimeout as sleep } from "node:timers/promises";
import { CONDITIONS } from "@raftkv/node/internal/light";
import type { Answers } from "@raftkv/node/internal/light";
import type { Argv } from "yargs";
import { httpRequest, probeOk, probeReason } from "../connect/probe.js";
import type { Probe, Question } from "../connect/probe.js";
import type { Chosen, Context, Heading } from "../base/context.js";
import { parseDuration } from "../input/duration.js";
import { findEndpoints, namedCluster, stoppedHint } from "../connect/endpoints.js";
import { CliError } from "../base/errors.js";
import { EXIT } from "../base/exit-codes.js";
import type { ExitCode } from "../base/exit-codes.js";
import { requireAccess, requireOneCluster, readNodeRows } from "../connect/node-table.js";
import type { NodeRow } from "../connect/node-table.js";
import { throughOf, warningsOf } from "../connect/node-warnings.js";
import { requireOneProcess } from "../connect/one-process.js";
import type { Sighting } from "../connect/one-process.js";
import { askReached, reachedIn } from "../connect/own-answer.js";
import { sayJson, sayTable } from "../output/output.js";
import { findLogin } from "../connect/login.js";
import { findTls } from "../connect/tls.js";
import { clusterOptions } from "../input/shared-options.js";
import type { ClusterOptions } from "../connect/cluster-request.js";

/** Members that have just started connect to each other within this time. */
const CONNECT_MS = 1_000;

/** A node's own report. `healthy` means only that it is alive, and `ready` that it serves linearizable reads. */
interface Health {
  readonly name: string | null;
  readonly endpoint: string;
  readonly reachable: boolean;
  readonly healthy: boolean;
  readonly ready: boolean;
  /** Why the command fails for this node, or null. */
  readonly reason: string | null;
}

/** Interprets a response of `/health`. `fault` is null if it passes, and it may then still carry a `remark`. */
function verdictOf(answer: Probe<{ status: number; body: string }>): {
  fault: string | null;
  remark: string | null;
} {
  if (!answer.ok) return { fault: answer.reason, remark: null };
  const { body, status } = answer.value;
  const statedReason = probeReason(body) || null;
  if (status === 200) return { fault: null, remark: statedReason };
  return { fault: statedReason ?? `HTTP ${status}`, remark: null };
}

/** A node's row, a warning or null, and the process that has answered. */
type Report = [Health, string | null, Sighting?];

async function healthOf(row: NodeRow, question: Question, mayWait = true): Promise<Report> {
  const { denial, endpoint, name, reason } = row;
  // A node that requires a login for its status can still be probed, because the probes need no login.
  const reachable = row.reachable || denial === "UNAUTHENTICATED" || denial === "PERMISSION_DENIED";
  if (!reachable) return [{ name, endpoint, reachable, healthy: false, ready: false, reason }, null];
  const [reached, route] = await askReached(row, question);
  const { condition, node, reason: why } = reachedIn(reached);
  if (condition === "unreached" && mayWait) return healthOf(row, question, await sleep(CONNECT_MS, false));
  const { fault, remark } = verdictOf(await httpRequest(route, "/health", question));
  const answers = (CONDITIONS as Record<string, Answers>)[condition ?? ""];
  const healthy = answers?.health ?? fault === null;
  let [ready, whyNot] = [answers?.ready ?? false, answers?.command ? null : String(why)];
  // An older node may name no condition, and a newer one may pass in an unknown one. Both are judged by `/ready`.
  if (condition === undefined || (answers === undefined && why === undefined)) {
    const probe = reached.ok ? await probeOk(route, "/ready", question) : reached;
    [ready, whyNot] = probe.ok ? [true, null] : [false, fault ?? probe.reason];
  }
  const warning = remark === null || remark === whyNot ? null : `${name ?? endpoint} says: ${remark}`;
  return [{ name, endpoint, reachable, healthy, ready, reason: whyNot }, warning, { endpoint, route, node }];
}

/** Returns a line for each node that could be asked only through another one. */
function detours(nodes: readonly NodeRow[]): string[] {
  return nodes.flatMap((node) => {
    const through = throughOf(node);
    return through === null
      ? []
      : `${node.name} was asked through ${through}, because ${node.endpoint} does not lead to it from here`;
  });
}

async function run(
  context: Context,
  argv: ClusterOptions & { readonly ignoreBackup: boolean },
): Promise<ExitCode> {
  const timeoutMs = parseDuration("--timeout", argv.timeout);
  const endpoints = findEndpoints(argv.endpoints, context.env, context.cwd);
  const wanted = namedCluster(argv, context.env);
  const tls = findTls(argv, context);
  const access = { timeoutMs, tls, login: await findLogin(argv, context) };
  const nodes = await readNodeRows(endpoints, access);
  requireAccess(nodes.filter(({ denial }) => denial === "LOGIN_FAILED"));
  const reports = await Promise.all(nodes.map((node) => healthOf(node, { timeoutMs, tls })));
  const rows = reports.map(([row]) => row);
  if (argv.json) sayJson(context, rows);
  else {
    const cells = rows.map((row) => [row.name, row.endpoint, row.healthy, row.ready, row.reason]);
    await sayTable(context, ["name", "client", "healthy", "ready", "why not"], cells);
  }
  const warnings = reports.flatMap(([, warning]) => warning ?? []);
  if (nodes.every(({ denial }) => denial !== undefined))
    warnings.push("only the nodes that have answered are judged, because the login may not read the status");
  for (const line of [...detours(nodes), ...warnings, ...warningsOf(nodes)]) context.err.write(`${line}\n`);
  requireOneCluster(nodes, wanted);
  const sightings = reports.flatMap(([, , sighting]) => sighting ?? []);
  await requireOneProcess(nodes, access, sightings);
  // A member that has not started has no row, so the newest log names it.
  const [newest] = nodes
    .flatMap(({ status }) => (status?.awaitedVoters ? status : []))
    .sort((a, b) => b.lastIndex - a.lastIndex);
  const failing = rows.flatMap((row) => (row.ready && row.reason === null ? [] : (row.name ?? row.endpoint)));
  // Nor has a member a row if only other nodes have answered at its address.
  const unheard = nodes
    .flatMap(({ status }) => status?.members ?? [])
    .flatMap(({ client, name }) => (client === null || rows.some((row) => row.name === name) ? [] : name));
  const bad = [...new Set([...failing, ...unheard, ...(newest?.awaitedVoters ?? [])])];
  if (bad.length === 0) {
    const hasDiverged = nodes.some(({ status }) => status?.backup?.failure?.code === "BACKUP_DIVERGED");
    if (!hasDiverged || argv.ignoreBackup) return EXIT.done;
    throw new CliError("BACKUP_DIVERGED", EXIT.negative, "the backup holds writes that the cluster lacks");
  }
  if (rows.some((row) => row.reachable))
    throw new CliError("NOT_READY", EXIT.negative, `not ready: ${bad.join(", ")}`);
  const hint = stoppedHint(argv.endpoints, context.env, context.cwd);
  throw new CliError("UNAVAILABLE", EXIT.unavailable, `no node answers${hint === null ? "" : `; ${hint}`}`);
}

export function register(parser: Argv, chosen: Chosen, heading: Heading): Argv {
  return parser.command(
    heading.usage,
    heading.describe,
    (command) =>
      clusterOptions(command, "how long to wait for each node")
        .option("ignore-backup", {
          type: "boolean",
          default: false,
          describe: "judge only the members, as between two restarts",
        })
        .epilogue(
          'Exits with 0 if every member is in order, with 3 if no node answers, and otherwise fails and says why. "Why health fails" in docs/troubleshoot.md lists all reasons.',
        )
        .example("$0 health", "one row per node")
        .example("$0 health --endpoints 127.0.0.1:7401 --json", "check all members through one address"),
    chosen.runs(run),
  );
}
