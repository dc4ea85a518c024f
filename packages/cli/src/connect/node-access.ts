import { CliError, EXIT } from "@raftkv/base/command";
import type { Context } from "@raftkv/base/command";
import { parseDuration } from "../input/duration.js";
import type { ClusterOptions } from "./cluster-request.js";
import { findEndpoints, stoppedHint } from "./endpoints.js";
import { findLogin } from "./login.js";
import { findTls } from "./tls-options.js";

/** Returns where and how a command asks the nodes over HTTP. The password comes last, since it may need a prompt. */
export async function nodeAccess(context: Context, argv: ClusterOptions) {
  const timeoutMs = parseDuration("--timeout", argv.timeout);
  const endpoints = findEndpoints(argv.endpoints, context.env, context.cwd);
  const access = { timeoutMs, tls: findTls(argv, context), login: await findLogin(argv, context) };
  return { endpoints, access };
}

/** Returns UNAVAILABLE, with advice if the reason is that the local cluster is stopped. */
export function unavailable(context: Context, argv: ClusterOptions, message: string): CliError {
  const hint = stoppedHint(argv.endpoints, context.env, context.cwd);
  return new CliError("UNAVAILABLE", EXIT.unavailable, hint === null ? message : `${message}; ${hint}`);
}
