// A variable that is misspelt has no effect, so a command may reach another cluster than the user meant.
import { mistakenName } from "@raftkv/client/internal/names";
import type { Context } from "@raftkv/base/command";
import { usageError } from "@raftkv/base/command";

/** The variables of a connection, without `RAFTKV_`. */
const NAMES = "ENDPOINTS CLIENT_DIR CLUSTER_ID CACERT CERT KEY USER PASSWORD_FILE".split(" ");
const CHOOSE_CLUSTER = ["ENDPOINTS", "CLIENT_DIR"];
/** Other programs use these words for their endpoints. */
const FOR_ENDPOINTS = /^(?:host|addr|address|ur[il]|server|node|endpoint.*)(?:e?s)?$/i;

/**
 * Returns a warning for each such variable, unless one of the `given` options or the right variable takes its place.
 * @throws {CliError} USAGE if the command would fall back on the local cluster, or would not check the cluster's id.
 */
export function ignoredVariables(env: Context["env"], given: ReadonlyMap<string, unknown>): string[] {
  const isSet = (name: string): boolean => (env[`RAFTKV_${name}`]?.trim() ?? "") !== "";
  const isOpen = (name: string): boolean =>
    !isSet(name) && !given.has(name === "CLIENT_DIR" ? "endpoints" : name.toLowerCase().replace("_", "-"));
  return Object.keys(env).flatMap((variable) => {
    const [, head = "", rest = ""] = /^(raft_?kv|[^_]+)_?(.+)/i.exec(variable) ?? [];
    const value = env[variable]?.trim() ?? "";
    if (value === "" || mistakenName(head, ["RAFTKV", "RAFT"]) === null) return [];
    const meant = FOR_ENDPOINTS.test(rest) ? "ENDPOINTS" : mistakenName(rest, NAMES);
    if (meant === null || !isOpen(meant) || variable === `RAFTKV_${meant}`) return [];
    const message = `${variable} has no effect: did you mean RAFTKV_${meant}?`;
    const fallsBack = CHOOSE_CLUSTER.includes(meant) && CHOOSE_CLUSTER.every(isOpen);
    // A variable such as RAFT_HOST may be another program's, and RAFTKV_CLUSTER_IP the user's own.
    if ((fallsBack || (meant === "CLUSTER_ID" && /^[\da-f]+$/i.test(value))) && head.toUpperCase() !== "RAFT")
      throw usageError(message);
    return message;
  });
}
