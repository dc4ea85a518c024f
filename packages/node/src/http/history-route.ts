import { CALENDAR_FORMAT } from "@raftkv/fsm";
import type { CommandResult } from "@raftkv/fsm";
import type { Login } from "../auth/login.js";
import type { RequestRefusal } from "../base/refusals.js";
import { refusalOf } from "../service/refusals.js";
import type { Service } from "../service/service.js";
import { allowedValues, parseNumeric } from "../settings/numeric/numeric-setting.js";
import { NUMERIC_SETTINGS } from "../settings/numeric/table.js";

const NOT_UPGRADED: RequestRefusal = {
  code: "NOT_UPGRADED",
  message: `a limit for the cluster needs log format ${CALENDAR_FORMAT}, which comes into force once every member is upgraded and connected to the leader; until then, start the nodes with --history-keep-ms`,
};

/**
 * Sets the cluster's history limit through the leader. Returns null once the limit is committed.
 * @param keep a value of `--history-keep-ms`, or "unset" to return to the nodes' own settings.
 */
export async function setHistoryLimit(
  service: Service,
  login: Login,
  keep: string,
): Promise<RequestRefusal | null> {
  const keepMs = parseNumeric(NUMERIC_SETTINGS.historyKeepMs, keep);
  if (keepMs === null && keep !== "unset") {
    const message = `keep is "${keep}", but must be unset, or ${allowedValues(NUMERIC_SETTINGS.historyKeepMs)}`;
    return { code: "INVALID_ARGUMENT", message };
  }
  // The log format never decreases, so every leader accepts a format that this node has applied (F10).
  if ((service.data()?.machine.settings.logFormat ?? 0) < CALENDAR_FORMAT) return NOT_UPGRADED;
  const connection = service.connect({ unsentBytes: 0, onFull: () => undefined });
  const outcome = await new Promise<CommandResult | RequestRefusal>((resolve) => {
    connection.as(login).write({ kind: "historyLimit", keepMs }, 0, { done: resolve, refused: resolve });
  });
  connection.close();
  if ("code" in outcome) return "facts" in outcome ? refusalOf(outcome) : outcome;
  service.logger.info({ keepMs }, `the cluster's history limit is now ${keep}`);
  return null;
}
