import type { Client, ConnectOptions } from "@raftkv/client";
import type { Context } from "../context.js";
import { parseDuration } from "../input/duration.js";
import { findEndpoints, namedCluster, stoppedHint, wantedCluster } from "./endpoints.js";
import type { ClusterIdArgument } from "./endpoints.js";
import { CliError } from "../errors.js";
import { EXIT, isExitCode } from "../exit-codes.js";
import type { ExitCode } from "../exit-codes.js";
import { findLogin, withLoginHint } from "./login.js";
import type { LoginArguments } from "./login.js";
import { PasswordSource } from "./password-source.js";
import { findTls, inOptions } from "./tls.js";
import type { TlsArguments } from "./tls.js";

/** The largest that a node can be told to take: a command must not fail for that. */
const FRAME_BYTES_MAX = 384 * 1024 * 1024;

/** What every command that talks to a cluster takes; see commands/options.ts. */
export interface ClusterOptions extends TlsArguments, ClusterIdArgument, LoginArguments {
  readonly timeout: string;
  readonly json: boolean;
}

/**
 * Runs `body` with a client of its own. Connecting and what is done then share one time limit, of which `body` is given
 * what is left.
 * @throws {CliError} what the client says, in terms of what the user typed, and with what may help.
 */
export async function withClient<T>(
  context: Context,
  options: ClusterOptions,
  body: (client: Client, timeoutMs: number) => Promise<T>,
  session: Pick<ConnectOptions, "sessionTtlMs"> = {},
): Promise<T> {
  const timeoutMs = parseDuration("--timeout", options.timeout);
  const endpoints = findEndpoints(options.endpoints, context.env, context.cwd);
  const clusterId =
    namedCluster(options, context.env) ?? wantedCluster(options.endpoints, context.env, context.cwd);
  const tls = findTls(options, context);
  const login = await findLogin(options, context);
  // Not loaded by those whose command line is wrong, nor for a help text.
  const { RaftKvError, connect } = await import("@raftkv/client");
  const deadline = performance.now() + timeoutMs;
  let leftMs = timeoutMs;
  let client: Client | null = null;
  const dial: ConnectOptions = {
    endpoints: endpoints.map(({ address }) => address),
    timeoutMs,
    clientName: "raftkv-cli",
    maxFrameBytes: FRAME_BYTES_MAX,
    // While the local cluster is stopped another one may have its ports: nothing may be written there, or deleted.
    ...(clusterId === null ? {} : { clusterId }),
    // Read again for each connection: a lock may be held for longer than a certificate lasts.
    ...(tls === null ? {} : { tls: () => findTls(options, context) ?? tls }),
  };
  const passwords = login === null ? null : new PasswordSource(options, context, login);
  try {
    client = await connect({
      ...dial,
      ...session,
      ...passwords?.options,
      onMixedClusters: ({ message }) => context.err.write(`warning: ${inFlags(message)}\n`),
    });
    passwords?.hasWorked(async (tried) => (await connect({ ...dial, ...tried })).close());
    leftMs = Math.max(1, Math.ceil(deadline - performance.now()));
    return await body(client, leftMs);
  } catch (thrown) {
    if (!(thrown instanceof RaftKvError)) throw thrown;
    // The library blames our function for a password that is too long, and has the true reason as the cause.
    const { cause } = thrown;
    const error =
      thrown.code === "LOGIN_FAILED" && cause instanceof RaftKvError && cause.code === "INVALID_ARGUMENT"
        ? cause
        : thrown;
    const { code, exitCode } = error;
    const said = error.message.replace(`within ${leftMs} ms`, `within ${options.timeout.trim()}`);
    const message = withLoginHint(code, inFlags(said));
    const isOut = code === "UNAVAILABLE" || code === "WRONG_CLUSTER";
    const hint = isOut ? stoppedHint(options.endpoints, context.env, context.cwd) : null;
    throw new CliError(
      code,
      exitOf(code, exitCode),
      hint === null ? message : `${message}; ${hint}`,
      error.nextSeq === null ? {} : { nextSeq: error.nextSeq, fence: error.fence },
    );
  } finally {
    passwords?.close();
    await client?.close();
  }
}

/** A missing stream is a negative answer, as a missing key is. */
function exitOf(code: string, exitCode: number): ExitCode {
  if (code === "STREAM_NOT_FOUND") return EXIT.negative;
  return isExitCode(exitCode) ? exitCode : EXIT.refused;
}

/** The client library speaks of its own options, and to a program. */
function inFlags(message: string): string {
  return inOptions(message)
    .replace(/^keepBytes is/, "--keep-bytes is")
    .replace("with clusterId", "with --cluster-id")
    .replace("connect anew", "run the command again");
}
