import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import type { NodeOptions } from "@raftkv/node";
import type { ClusterState } from "../cluster-dir/directory.js";

export type Environment = Readonly<Record<string, string | undefined>>;

/** Returns the options for Node.js and the environment with which a node is started. */
export const { tuning } = createRequire(import.meta.url)("../../bin/node-process.cjs") as {
  readonly tuning: (env: Environment) => { readonly options: readonly string[]; readonly env: Environment };
};

/** The expected reader of `node.log`. By default a person gets text, and a program gets JSON. */
export type LogReader = "person" | "program";

/** Switches the node's log from JSON to text if a person will read it and the user has not chosen a style. */
export function withLogStyle(
  env: Environment,
  { logStyle = "auto" }: Pick<NodeOptions, "logStyle">,
  reader: LogReader = "program",
): Environment {
  return logStyle === "auto" && reader === "person" ? { ...env, RAFTKV_LOG_STYLE: "text" } : env;
}

/** Returns the backup variables to store in cluster.json, with absolute paths and without a bucket's credentials. */
export function backupVariables(
  env: Environment,
  { backupKeyFile, backupTo }: NodeOptions,
): Record<string, string> | undefined {
  if (!env["RAFTKV_BACKUP_TO"] || backupTo === undefined || backupKeyFile === undefined) return undefined;
  const periods = Object.entries(env).filter(([name]) => /^RAFTKV_BACKUP_\w+_MS$/.test(name));
  return {
    ...Object.fromEntries(periods),
    RAFTKV_BACKUP_TO: backupTo,
    RAFTKV_BACKUP_KEY_FILE: backupKeyFile,
  };
}

/**
 * Adds the backup variables from cluster.json, unless RAFTKV_BACKUP_TO is set, even to the empty string. The stored key
 * file overrides RAFTKV_BACKUP_KEY_FILE, which on its own may be meant for another backup. If that file is missing, the
 * cluster starts without a backup, and its status says so.
 */
export function withRememberedBackup(env: Environment, backup: Environment = {}): Environment {
  const { RAFTKV_BACKUP_KEY_FILE = "" } = backup;
  if (env["RAFTKV_BACKUP_TO"] !== undefined || !existsSync(RAFTKV_BACKUP_KEY_FILE)) return env;
  return { ...backup, ...env, RAFTKV_BACKUP_KEY_FILE };
}

/** Adds what the cluster remembers to the caller's variables. An empty FSM_SYNC_MODE counts as unset, as in a node. */
export function withRemembered(callerEnv: Environment, state: ClusterState | null): Environment {
  const env = withRememberedBackup(callerEnv, state?.backup);
  return env["FSM_SYNC_MODE"]?.trim() ? env : { ...env, FSM_SYNC_MODE: state?.fsmSyncMode };
}
