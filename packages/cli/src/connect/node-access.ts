import type { Context } from "@raftkv/base/command";
import { parseDuration } from "../input/duration.js";
import type { ClusterOptions } from "./cluster-request.js";
import { findEndpoints } from "./endpoints.js";
import { findLogin } from "./login.js";
import { findTls } from "./tls-options.js";

/** Returns where and how a command asks the nodes over HTTP. The password comes last, since it may need a prompt. */
export async function nodeAccess(context: Context, argv: ClusterOptions) {
  const timeoutMs = parseDuration("--timeout", argv.timeout);
  const endpoints = findEndpoints(argv.endpoints, context.env, context.cwd);
  const access = { timeoutMs, tls: findTls(argv, context), login: await findLogin(argv, context) };
  return { endpoints, access };
}
