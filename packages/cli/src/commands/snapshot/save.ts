import type { IncomingMessage } from "node:http";
import type { SnapshotFileParser } from "@raftkv/node/snapshot-file";
import { denialOf, probeReason, requestAlong, whyNoAnswer, whyNoTls } from "@raftkv/launcher";
import type { Question, Route } from "@raftkv/launcher";
import type { Context, ExitCode } from "@raftkv/base/command";
import { CliError, EXIT, counted } from "@raftkv/base/command";
import { parseDuration } from "../../input/duration.js";
import { namedCluster, stoppedHint, wantedCluster } from "../../connect/endpoints.js";
import type { Endpoint } from "../../connect/endpoints.js";
import { endpointsOfOneCluster, readNodeRows } from "../../connect/node-table.js";
import { say, sayJson } from "../../output/output.js";
import { downloadProgress } from "../../output/progress-lines.js";
import { resumed } from "./resumed.js";
import type { AskAgain } from "./resumed.js";
import { snapshotTarget } from "./target.js";
import { withLoginHint } from "../../connect/login.js";
import { nodeAccess, unavailable } from "../../connect/node-access.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";

export interface SaveArguments extends ClusterOptions {
  readonly file: string;
  readonly force: boolean;
  readonly consistency: string;
}

const ERROR_BYTES_MAX = 64 * 1024;

/** Downloads a snapshot to a file, a pipe or standard output, and verifies it on the way. */
export async function save(context: Context, argv: SaveArguments): Promise<ExitCode> {
  const target = snapshotTarget(context, argv.file, argv.force);
  const timeoutMs = parseDuration("--timeout", argv.timeout);
  // The target is opened first, so that the reader of a named pipe does not wait for ever if no node answers.
  const received = await target.fill(async (write) => {
    const { access, endpoints: allEndpoints } = await nodeAccess(context, argv);
    const wanted = namedCluster(argv, context.env) ?? wantedCluster(argv.endpoints, context.env, context.cwd);
    const endpoints = await endpointsOfOneCluster(allEndpoints, wanted, access);
    const { response, address, askAgain } = await requestSnapshot(context, argv, endpoints, access);
    const check = (parser: SnapshotFileParser): void =>
      requireWantedCluster(context, argv, { address, wanted }, parser);
    return receive(context, response, { address, askAgain, timeoutMs, check, write });
  });
  // Standard output carries nothing but the snapshot.
  return report(
    target.path === "-" ? { ...context, out: context.err } : context,
    argv,
    target.path,
    received,
  );
}

/** Rejects a snapshot from the wrong cluster. Another cluster may be using the ports of a stopped local cluster. */
function requireWantedCluster(
  context: Context,
  { endpoints }: SaveArguments,
  { address, wanted }: { readonly address: string; readonly wanted: string | null },
  { about }: SnapshotFileParser,
): void {
  if (wanted === null || about?.clusterId === wanted) return;
  const hint = stoppedHint(endpoints, context.env, context.cwd);
  throw new CliError(
    "WRONG_CLUSTER",
    EXIT.refused,
    `${address} belongs to cluster ${about?.clusterId}, not ${wanted}; nothing was saved${hint === null ? "" : `; ${hint}`}`,
  );
}

/** Tries the endpoints in order and returns the first snapshot response. If all fail, the error lists each reason. */
async function requestSnapshot(
  context: Context,
  argv: SaveArguments,
  endpoints: readonly Endpoint[],
  question: Question,
): Promise<{ readonly response: IncomingMessage; readonly address: string; readonly askAgain: AskAgain }> {
  const reasons: string[] = [];

  // The endpoints come first. If one was a witness, which has no data, the members that have data are tried next.
  async function* routes(): AsyncGenerator<Route> {
    yield* endpoints;
    const { WORDING } = await import("@raftkv/client/internal");
    if (!reasons.some((reason) => reason.includes(WORDING.witness))) return;
    for (const { route, status } of await readNodeRows(endpoints, question))
      if (status?.witness === false) yield route;
  }
  for await (const route of routes()) {
    const responseOrReason = await ask(route, argv.consistency, question);
    if (typeof responseOrReason !== "string")
      return { response: responseOrReason, address: route.address, askAgain: askAgainAlong(route, question) };
    reasons.push(`${route.member ?? route.address}: ${responseOrReason}`);
  }
  throw unavailable(context, argv, `no node provided a snapshot: ${reasons.join(" | ")}`);
}

/** Returns the function by which a broken download is resumed at the same node. */
function askAgainAlong(route: Route, { login = null, timeoutMs, tls = null }: Question): AskAgain {
  return async (path) => {
    const timeLimit = new AbortController();
    const timer = setTimeout(() => timeLimit.abort(), timeoutMs);
    return requestAlong(route, tls, { path, login, signal: timeLimit.signal }).finally(() =>
      clearTimeout(timer),
    );
  };
}

/** Requests a snapshot from one node. Returns the response, or the reason why the node provides none. */
async function ask(
  route: Route,
  consistency: string,
  { login = null, timeoutMs, tls = null }: Question,
): Promise<IncomingMessage | string> {
  const timeLimit = new AbortController();
  const timer = setTimeout(() => timeLimit.abort(), timeoutMs);
  const path = `/v1/snapshot?consistency=${consistency}&stamps=true&bandwidth=auto&resumable=true`;
  try {
    const response = await requestAlong(route, tls, { path, login, signal: timeLimit.signal });
    return response.statusCode === 200 ? response : await refusalReason(response);
  } catch (error) {
    if (error instanceof CliError) throw error;
    return timeLimit.signal.aborted ? `no answer within ${timeoutMs} ms` : whyNoAnswer(error as Error, tls);
  } finally {
    clearTimeout(timer);
  }
}

/**
 * Returns the reason for an error response. Throws if access was denied, because every other node would deny it too.
 */
async function refusalReason(response: IncomingMessage): Promise<string> {
  let body = "";
  try {
    for await (const piece of response) if (body.length < ERROR_BYTES_MAX) body += String(piece);
  } catch {
    // If the response breaks off, the partial body is used.
  }
  const denial = denialOf(response, body);
  if (denial !== null)
    throw new CliError(denial, EXIT.refused, withLoginHint(denial, probeReason(body) ?? denial));
  return (await whyNoTls(response)) ?? probeReason(body) ?? `it answered HTTP ${response.statusCode}`;
}

interface Download {
  readonly askAgain: AskAgain;
  readonly address: string;
  readonly timeoutMs: number;
  /** Called before anything is written, because a pipe cannot take it back. */
  readonly check: (parser: SnapshotFileParser) => void;
  readonly write: (piece: Buffer) => Promise<void>;
}

interface Received {
  readonly parser: SnapshotFileParser;
  readonly bytes: number;
}

/** Writes the response while verifying it. */
async function receive(
  context: Context,
  response: IncomingMessage,
  { address, askAgain, check, timeoutMs, write }: Download,
): Promise<Received> {
  const { SnapshotFileParser } = await import("@raftkv/node/snapshot-file");
  const progress = downloadProgress(
    context,
    "saving",
    Number(response.headers["raftkv-estimated-bytes"] ?? 0),
  );
  const parser = new SnapshotFileParser("the received snapshot");
  parser.expectNoTrailer();
  let bytes = 0;
  // Pieces wait here until the snapshot's header (`about`) has arrived and has passed `check`.
  const unwritten: Buffer[] = [];
  // A piece is written while the next one is verified.
  let lastWrite = Promise.resolve();
  try {
    for await (const piece of resumed(response, askAgain, timeoutMs)) {
      parser.push(piece);
      bytes += piece.length;
      progress.at(bytes);
      unwritten.push(piece);
      if (parser.about !== null) {
        check(parser);
        for (const ready of unwritten.splice(0)) {
          await lastWrite;
          lastWrite = write(ready);
          lastWrite.catch(() => undefined);
        }
      }
    }
    await lastWrite;
    parser.end();
  } catch (error) {
    throw downloadError(error as NodeJS.ErrnoException, address);
  } finally {
    progress.end();
  }
  return { parser, bytes };
}

function downloadError(error: NodeJS.ErrnoException, address: string): Error {
  if (error.code === "SNAPSHOT_DAMAGED")
    return new CliError(error.code, EXIT.negative, `${address}: ${error.message}`);
  // Local errors, such as a full disk or an unknown format, do not mean that the node is unavailable.
  if (error instanceof CliError || error.syscall === "write" || error.code === "UNKNOWN_FORMAT") return error;
  const reason =
    error.code === "ECONNRESET" ? "the connection has ended, and the node's log may say why" : error.message;
  return new CliError(
    "UNAVAILABLE",
    EXIT.unavailable,
    `the download from ${address} failed: ${reason}; nothing was saved`,
  );
}

function report(
  context: Context,
  { json }: SaveArguments,
  path: string,
  { bytes, parser }: Received,
): ExitCode {
  const { about, digest, head } = parser;
  const facts = {
    file: path,
    bytes,
    node: about?.node ?? null,
    clusterId: about?.clusterId ?? null,
    index: head?.index ?? 0,
    revision: head?.revision ?? 0,
    keys: head?.keys ?? 0,
    digest: digest?.toString("hex") ?? null,
  };
  if (/\.(?:gz|tgz|zst|xz|bz2|zip)$/.test(path))
    context.err.write(
      "warning: the file is not compressed; for that, pipe `snapshot save -` into a compressor\n",
    );
  if (facts.keys === 0)
    context.err.write(
      `warning: the snapshot holds no keys; check that ${facts.node} is of the cluster you meant\n`,
    );
  if (json) sayJson(context, facts);
  else {
    const { index, keys, node, revision } = facts;
    say(
      context,
      `saved ${path === "-" ? "to standard output" : path}: ${counted(keys, "key")} at revision ${revision}, index ${index}, ${bytes} bytes, from ${node}`,
    );
  }
  return EXIT.done;
}
