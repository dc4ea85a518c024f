import { createRequire } from "node:module";
import type { NodeOptions } from "@raftkv/node";

export type Environment = Readonly<Record<string, string | undefined>>;

/** Returns the options for Node.js and the environment with which a node is started. */
export const { tuning } = createRequire(import.meta.url)("../../bin/node-process.cjs") as {
  readonly tuning: (env: Environment) => { readonly options: readonly string[]; readonly env: Environment };
};

/** The expected reader of `node.log`, which decides the log style if the node's settings do not. */
export type LogReader = "person" | "program";

/** A node that logs to a file writes JSON by default. This selects text for a person, unless the user chose a style. */
export function withLogStyle(
  env: Environment,
  { logStyle = "auto" }: Pick<NodeOptions, "logStyle">,
  reader: LogReader,
): Environment {
  return logStyle === "auto" && reader === "person" ? { ...env, RAFTKV_LOG_STYLE: "text" } : env;
}
