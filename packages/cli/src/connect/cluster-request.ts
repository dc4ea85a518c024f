import { hostname, userInfo } from "node:os";
import type { Client, ConnectOptions } from "@raftkv/client";
import type { Context, ExitCode } from "@raftkv/base/command";
import { inOptions } from "@raftkv/launcher";
import { CliError, EXIT, isExitCode } from "@raftkv/base/command";
import { parseDuration } from "../input/duration.js";
import { findEndpoints, namedCluster, stoppedHint, wantedCluster } from "./endpoints.js";
import type { ClusterIdArgument } from "./endpoints.js";
import { findLogin, withLoginHint } from "./login.js";
import type { LoginArguments } from "./login.js";
import { PasswordSource } from "./password-source.js";
import { findTls } from "./tls-options.js";
import type { TlsArguments } from "./tls-options.js";

/** The largest frame size that a node can be configured for, so that the command accepts any node's frames. */
const FRAME_BYTES_MAX = 384 * 1024 * 1024;

/** The options of every command that talks to a cluster (see input/shared-options.ts). */
export interface ClusterOptions extends TlsArguments, ClusterIdArgument, LoginArguments {
  readonly timeout: string;
  readonly json: boolean;
}

interface Session extends Pick<ConnectOptions, "sessionTtlMs" | "clientName" | "signal"> {
  /** Whether a registration may move on to the local cluster's new id after a restore. */
  readonly followsRestore?: boolean;
}

/**
 * Connects a client, runs `body` with the time that remains of `--timeout`, and closes the client. Client errors are
 * reworded in terms of command-line options.
 */
export async function withClient<T>(
  context: Context,
  options: ClusterOptions,
  body: (client: Client, timeoutMs: number) => Promise<T>,
  { followsRestore = false, ...session }: Session = {},
): Promise<T> {
  const timeoutMs = parseDuration("--timeout", options.timeout);
  const endpoints = findEndpoints(options.endpoints, context.env, context.cwd);
  // The user may name the expected cluster. Otherwise it is the local cluster, if the endpoints come from there.
  const localId = (): string | null => wantedCluster(options.endpoints, context.env, context.cwd);
  const clusterId = namedCluster(options, context.env) ?? (followsRestore ? null : localId());
  const tls = findTls(options, context);
  const login = await findLogin(options, context);
  // The client is loaded lazily, so that help texts and usage errors stay fast.
  const { RaftKvError, connect } = await import("@raftkv/client");
  const { connectOnly } = await import("@raftkv/client/internal");
  const isLocal = followsRestore && localId() !== null;
  const whyForeign = (node: { readonly clusterId: string }): string | null =>
    isLocal && localId() !== node.clusterId ? "it is not of the local cluster" : null;
  const deadline = performance.now() + timeoutMs;
  let leftMs = timeoutMs;
  let client: Client | null = null;
  const connectOptions: ConnectOptions = {
    endpoints: endpoints.map(({ address }) => address),
    timeoutMs,
    clientName: ownClientName(context),
    maxFrameBytes: FRAME_BYTES_MAX,
    // The id keeps the command away from another cluster that has taken over the ports of a stopped local cluster.
    ...(clusterId === null ? {} : { clusterId }),
    // `tls` rereads the certificate files for each connection, because `raftkv lock` may outlive a certificate.
    ...(tls === null ? {} : { tls: () => findTls(options, context) ?? tls }),
  };
  const passwords = login === null ? null : new PasswordSource(options, context, login);
  try {
    const onMixedClusters = ({ message }: Error) => context.err.write(`warning: ${inFlags(message)}\n`);
    client = await connectOnly(
      { ...connectOptions, ...session, ...passwords?.options, onMixedClusters },
      whyForeign,
    );
    // The password has worked, so a later refusal may mean that it was rotated. `passwords` tests for a refusal with
    // this throwaway connection, because a failed login would cost `client` its watches and locks.
    passwords?.hasWorked(async (candidateLogin) =>
      (await connect({ ...connectOptions, ...candidateLogin })).close(),
    );
    leftMs = Math.max(1, Math.ceil(deadline - performance.now()));
    return await body(client, leftMs);
  } catch (thrown) {
    if (!(thrown instanceof RaftKvError)) throw thrown;
    // The client reports an invalid password, such as an overlong one, as the cause of a LOGIN_FAILED error. The cause
    // is more useful to the user, so it is shown instead.
    const { cause } = thrown;
    const error =
      thrown.code === "LOGIN_FAILED" && cause instanceof RaftKvError && cause.code === "INVALID_ARGUMENT"
        ? cause
        : thrown;
    const { code, exitCode } = error;
    // The client names the time that was left after connecting, but the user knows only --timeout.
    const clientMessage = error.message.replace(`within ${leftMs} ms`, `within ${options.timeout.trim()}`);
    const message = withLoginHint(code, inFlags(clientMessage));
    const mayBeStopped = code === "UNAVAILABLE" || code === "WRONG_CLUSTER";
    const hint = mayBeStopped ? stoppedHint(options.endpoints, context.env, context.cwd) : null;
    const reworded = new CliError(
      code,
      exitOf(code, exitCode),
      hint === null ? message : `${message}; ${hint}`,
      error.nextSeq === null ? {} : { nextSeq: error.nextSeq, fence: error.fence },
    );
    throw Object.assign(reworded, { cause: error });
  } finally {
    passwords?.close();
    await client?.close();
  }
}

/** Returns the client name that the history records. It shows who ran the command and where, even without a login. */
export function ownClientName({ env }: Context): string {
  try {
    return `raftkv-cli ${env["SUDO_USER"] ?? userInfo().username}@${hostname()}`;
  } catch {
    // A container's user may have no name.
    return `raftkv-cli ${hostname()}`;
  }
}

/** Returns `ownClientName` as the history keeps it, which is only its beginning. */
export const ownAuthor = (context: Context): string => ownClientName(context).slice(0, 64);

/** A missing stream is a negative answer, like a missing key. */
function exitOf(code: string, exitCode: number): ExitCode {
  if (code === "STREAM_NOT_FOUND") return EXIT.negative;
  return isExitCode(exitCode) ? exitCode : EXIT.refused;
}

/** Replaces the client library's option names and advice with their command-line equivalents. */
function inFlags(message: string): string {
  return inOptions(message)
    .replace(/^keepBytes is/, "--keep-bytes is")
    .replace("with clusterId", "with --cluster-id")
    .replace("connect anew", "run the command again");
}
