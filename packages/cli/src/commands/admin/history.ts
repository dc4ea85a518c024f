import { setTimeout as pause } from "node:timers/promises";
import { formatSize } from "@raftkv/base";
import type { HistoryStatus } from "@raftkv/node";
import { NUMERIC_SETTINGS } from "@raftkv/node/configuration";
import { formatLongDuration } from "@raftkv/node/duration";
import type { Argv } from "yargs";
import { httpRequest, probeReason } from "@raftkv/launcher";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { CliError, EXIT, usageError } from "@raftkv/base/command";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { namedCluster } from "../../connect/endpoints.js";
import { longDurationOf } from "../../input/duration.js";
import {
  askNodes,
  needsOthers,
  readNodeRows,
  requireAccess,
  requireOneCluster,
} from "../../connect/node-table.js";
import type { NodeRow } from "../../connect/node-table.js";
import { sayDone } from "../../output/output.js";
import { clusterOptions } from "../../input/shared-options.js";
import { nodeAccess } from "../../connect/node-access.js";

const ASK_AGAIN_MS = 100;
/** The status of NOT_UPGRADED. A new cluster answers so for a moment, so the request is repeated all the same. */
const NOT_UPGRADED_STATUS = 409;

interface HistoryOptions extends ClusterOptions {
  readonly limit: string | undefined;
}

/** Shows or sets the limit. It asks the members in turn, again and again, until one answers or the time is up. */
async function history(context: Context, argv: HistoryOptions): Promise<ExitCode> {
  const query = argv.limit === undefined ? "" : `?keep=${keepOf(argv.limit)}`;
  const method = argv.limit === undefined ? "GET" : "POST";
  const { access, endpoints } = await nodeAccess(context, argv);

  let lastReason = "no member with data answers";
  let wasLastAnswerNotUpgraded = false;
  const deadlineMs = performance.now() + access.timeoutMs;
  while (performance.now() < deadlineMs) {
    const endpointRows = await askNodes(endpoints, access);
    const rows = needsOthers(endpointRows) ? await readNodeRows(endpoints, access) : endpointRows;
    requireAccess(rows);
    requireOneCluster(rows, namedCluster(argv, context.env));
    for (const { endpoint, reason } of rows) if (reason !== null) lastReason = `${endpoint}: ${reason}`;

    for (const { endpoint, name, route } of membersToAsk(rows)) {
      const answer = await httpRequest(route, `/v1/admin/history${query}`, { ...access, method });
      if (!answer.ok) {
        requireAccess([answer]);
        wasLastAnswerNotUpgraded = false;
        lastReason = answer.reason;
        continue;
      }
      const { body, status } = answer.value;
      if (status === 200) {
        const found = JSON.parse(body) as HistoryStatus;
        return sayDone(context, argv.json, textOf(name ?? endpoint, found), { name, ...found });
      }
      wasLastAnswerNotUpgraded = status === NOT_UPGRADED_STATUS;
      lastReason = probeReason(body) ?? lastReason;
    }
    await pause(ASK_AGAIN_MS);
  }
  if (wasLastAnswerNotUpgraded) throw new CliError("NOT_UPGRADED", EXIT.refused, lastReason);
  const message = method === "GET" ? lastReason : `the limit may be unchanged: ${lastReason}`;
  throw new CliError("UNAVAILABLE", EXIT.unavailable, message);
}

/** Returns the members with data, the leader first. Any other member forwards a new limit to the leader. */
function membersToAsk(rows: readonly NodeRow[]): NodeRow[] {
  const members = rows.filter(({ status }) => status?.witness === false);
  const isLeader = ({ status }: NodeRow): boolean => status?.role === "leader";
  return [...members.filter(isLeader), ...members.filter((member) => !isLeader(member))];
}

function keepOf(text: string): string {
  if (text === "forever" || text === "unset") return text;
  const keepMs = longDurationOf(text);
  const { max } = NUMERIC_SETTINGS.historyKeepMs;
  if (keepMs !== null && keepMs <= max) return formatLongDuration(keepMs);
  throw usageError(
    `LIMIT is "${text}", but must be forever, unset, or a time from 1ms to ${formatLongDuration(max)}, as in 30m, 1h, 7d`,
  );
}

function textOf(name: string, { bytes, keepMs, source, storeBytes }: HistoryStatus): string {
  const limit = keepMs === 0 ? "forever" : `for ${formatLongDuration(keepMs)}`;
  const from = source === "cluster" ? "as set for the cluster" : `by the settings of ${name}`;
  const percent = storeBytes === 0 ? 0 : Math.round((100 * bytes) / storeBytes);
  const size = formatSize(storeBytes);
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
