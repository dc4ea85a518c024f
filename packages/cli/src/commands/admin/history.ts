import { setTimeout as pause } from "node:timers/promises";
import type { HistoryStatus } from "@raftkv/node";
import { KNOBS } from "@raftkv/node/configuration";
import { formatLongDuration } from "@raftkv/node/duration";
import type { Argv } from "yargs";
import { httpRequest, probeReason } from "../../connect/probe.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { findEndpoints, namedCluster } from "../../connect/endpoints.js";
import { findLogin } from "../../connect/login.js";
import { findTls } from "../../connect/tls.js";
import type { Chosen, Context } from "../../base/context.js";
import { CliError, usageError } from "../../base/errors.js";
import { EXIT } from "../../base/exit-codes.js";
import type { ExitCode } from "../../base/exit-codes.js";
import { unescapeText } from "../../input/arguments.js";
import { longDurationOf, parseDuration } from "../../input/duration.js";
import {
  askNodes,
  needsOthers,
  readNodeRows,
  requireAccess,
  requireOneCluster,
} from "../../connect/node-table.js";
import { say, sayJson } from "../../output/output.js";
import { clusterOptions } from "../../input/shared-options.js";

const ASK_AGAIN_MS = 100;
const NOT_UPGRADED =
  "a limit for the cluster needs raftkv 0.3.0 on every member; until then, use --history-keep-ms";

interface HistoryOptions extends ClusterOptions {
  readonly limit: string | undefined;
}

/** Asks the leader if it is among the endpoints. Any other member forwards a new limit to the leader. */
async function history(context: Context, argv: HistoryOptions): Promise<ExitCode> {
  const query = argv.limit === undefined ? "" : `?keep=${keepOf(unescapeText(argv.limit))}`;
  const timeoutMs = parseDuration("--timeout", argv.timeout);
  const endpoints = findEndpoints(argv.endpoints, context.env, context.cwd);
  const access = { timeoutMs, tls: findTls(argv, context), login: await findLogin(argv, context) };
  const method = query === "" ? "GET" : "POST";
  let why = "no member with data answers";
  let isOld = false;
  for (const endMs = performance.now() + timeoutMs; performance.now() < endMs; await pause(ASK_AGAIN_MS)) {
    const given = await askNodes(endpoints, access);
    const rows = needsOthers(given) ? await readNodeRows(endpoints, access) : given;
    requireAccess(rows);
    requireOneCluster(rows, namedCluster(argv, context.env));
    for (const { endpoint, reason } of rows) if (reason !== null) why = `${endpoint}: ${reason}`;
    const members = rows.filter(({ status }) => status?.witness === false);
    const leaders = members.filter(({ status }) => status?.role === "leader");
    for (const { endpoint, name, route } of new Set([...leaders, ...members])) {
      const answer = await httpRequest(route, `/v1/admin/history${query}`, { ...access, method });
      if (!answer.ok) requireAccess([answer]);
      else if (answer.value.status === 200) {
        const found = JSON.parse(answer.value.body) as HistoryStatus;
        if (argv.json) sayJson(context, { name, ...found });
        else say(context, textOf(name ?? endpoint, found));
        return EXIT.done;
      }
      // An older node lacks the route. A new cluster answers 409 for a moment, so the request is repeated.
      isOld = answer.ok && [404, 405, 409].includes(answer.value.status);
      why = answer.ok ? (probeReason(answer.value.body) ?? why) : answer.reason;
    }
  }
  if (isOld) throw new CliError("NOT_UPGRADED", EXIT.refused, NOT_UPGRADED);
  throw new CliError(
    "UNAVAILABLE",
    EXIT.unavailable,
    query === "" ? why : `the limit may be unchanged: ${why}`,
  );
}

function keepOf(text: string): string {
  if (text === "forever" || text === "unset") return text;
  const keepMs = longDurationOf(text);
  const { max } = KNOBS.historyKeepMs;
  if (keepMs !== null && keepMs <= max) return formatLongDuration(keepMs);
  throw usageError(
    `LIMIT is "${text}", but must be forever, unset, or a time from 1ms to ${formatLongDuration(max)}, as in 30m, 1h, 7d`,
  );
}

function textOf(name: string, { bytes, keepMs, source, storeBytes }: HistoryStatus): string {
  const limit = keepMs === 0 ? "forever" : `for ${formatLongDuration(keepMs)}`;
  const from = source === "cluster" ? "as set for the cluster" : `by the settings of ${name}`;
  const percent = storeBytes === 0 ? 0 : Math.round((100 * bytes) / storeBytes);
  const size = `${(storeBytes / 2 ** 20).toFixed(1)} MiB`;
  return `history is kept ${limit}, ${from}; it is about ${percent} % of the store (${size} on ${name})`;
}

export function historyCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "history [limit]",
    "show or set how long old revisions are kept",
    (command) =>
      clusterOptions(command)
        .positional("limit", { type: "string", describe: "a time such as 1h or 7d, forever, or unset" })
        .example("$0 admin history", "show the limit, and how much of the store is history")
        .example("$0 admin history 1h", "discard older history from now on, whatever the nodes' settings")
        .example("$0 admin history unset", "return to the nodes' --history-keep-ms"),
    chosen.runs(history),
  );
}
