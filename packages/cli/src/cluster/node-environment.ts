import { createRequire } from "node:module";
import type { NodeOptions } from "@raftkv/node";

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
  reader: LogReader,
): Environment {
  return logStyle === "auto" && reader === "person" ? { ...env, RAFTKV_LOG_STYLE: "text" } : env;
}
