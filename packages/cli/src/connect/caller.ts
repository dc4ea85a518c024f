import { fileURLToPath } from "node:url";
import type { Context } from "@raftkv/base/command";
import type { Caller, LogReader } from "@raftkv/launcher";
import { findTls } from "./tls-options.js";

/** The path of this command. */
export const BIN = fileURLToPath(new URL("../../bin/raftkv.cjs", import.meta.url));

/** The `cluster` commands have no TLS flags, so their TLS settings come only from environment variables. */
export const NO_TLS_FLAGS = { endpoints: "", cacert: undefined, cert: undefined, tlsKey: undefined } as const;

/** Describes this command to the launcher, which starts local nodes for it. */
export function callerOf({ env }: Pick<Context, "env">, logReader: LogReader = "program"): Caller {
  return { program: BIN, env, logReader, findTls: () => findTls(NO_TLS_FLAGS, { env, cwd: process.cwd() }) };
}
