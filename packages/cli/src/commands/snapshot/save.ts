import { randomBytes } from "node:crypto";
import {
  closeSync,
  existsSync,
  fsyncSync,
  openSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import type { IncomingMessage } from "node:http";
import { basename, dirname, join } from "node:path";
import type { SnapshotFileParser } from "@raftkv/node";
import { unescapeText } from "../../input/arguments.js";
import { splitAddress } from "../../connect/address.js";
import { denialOf, probeReason } from "../../cluster/probe.js";
import type { Context } from "../../context.js";
import { fileArgument } from "../../input/directory-argument.js";
import { parseDuration } from "../../input/duration.js";
import { findEndpoints, namedCluster, stoppedHint, wantedCluster } from "../../connect/endpoints.js";
import type { ClusterIdArgument } from "../../connect/endpoints.js";
import { endBy } from "../../ending-signals.js";
import { CliError, usageError } from "../../errors.js";
import { EXIT } from "../../exit-codes.js";
import type { ExitCode } from "../../exit-codes.js";
import { endpointsOfOneCluster } from "../../output/node-table.js";
import { counted } from "../../input/numbers.js";
import { say, sayJson } from "../../output/output.js";
import { Progress } from "../../output/progress-lines.js";
import { findLogin, headersOf, withLoginHint } from "../../connect/login.js";
import type { Login, LoginArguments } from "../../connect/login.js";
import { findTls, requestOver, whyNoAnswer, whyNoTls } from "../../connect/tls.js";
import type { Tls, TlsArguments } from "../../connect/tls.js";

export interface SaveArguments extends TlsArguments, ClusterIdArgument, LoginArguments {
  readonly file: string;
  readonly timeout: string;
  readonly json: boolean;
  readonly force: boolean;
  readonly consistency: string;
}

const ERROR_BYTES_MAX = 64 * 1024;
const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** Downloads a snapshot to a temporary file, and renames the file once it is verified and synced. */
export async function save(context: Context, argv: SaveArguments): Promise<ExitCode> {
  const path = fileArgument(context, "FILE", unescapeText(argv.file));
  requireWritable(path, argv);
  // The name is random rather than based on the pid, because pids repeat across containers.
  const temporary = join(dirname(path), `.${basename(path)}.${randomBytes(6).toString("hex")}.tmp`);
  const timeoutMs = parseDuration("--timeout", argv.timeout);
  const given = findEndpoints(argv.endpoints, context.env, context.cwd);
  const wanted = namedCluster(argv, context.env) ?? wantedCluster(argv.endpoints, context.env, context.cwd);
  const endpoints = await endpointsOfOneCluster(given, wanted, {
    timeoutMs,
    tls: findTls(argv, context),
    login: await findLogin(argv, context),
  });
  const file = openTemporary(temporary);
  const onSignal = (signal: NodeJS.Signals): void => {
    rmSync(temporary, { force: true });
    unlisten();
    endBy(signal);
  };
  const unlisten = (): void => SIGNALS.forEach((signal) => process.off(signal, onSignal));
  for (const signal of SIGNALS) process.on(signal, onSignal);
  try {
    const { response, address } = await requestSnapshot(context, argv, endpoints, timeoutMs);
    const parser = await receive(context, response, { address, file, timeoutMs });
    requireWantedCluster(context, argv, { address, wanted }, parser);
    fsyncSync(file);
    closeSync(file);
    requireWritable(path, argv);
    renameSync(temporary, path);
    syncDirectory(dirname(path));
    return tell(context, argv, path, parser);
  } catch (error) {
    rmSync(temporary, { force: true });
    throw error;
  } finally {
    unlisten();
  }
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

function requireWritable(path: string, { file, force }: SaveArguments): void {
  if (!existsSync(path)) return;
  const found = statSync(path);
  // Only a regular file may be replaced, because the final rename would also replace a device such as `/dev/null`.
  if (!found.isFile())
    throw usageError(
      `${file} is ${found.isDirectory() ? "a directory" : "not a regular file"}: give a file name`,
      "BAD_OUTPUT",
    );
  if (!force)
    throw usageError(`${file} exists: choose another file, or use --force to replace it`, "FILE_EXISTS");
}

function openTemporary(temporary: string): number {
  try {
    return openSync(temporary, "wx", 0o600);
  } catch (error) {
    throw usageError(`cannot create a file there: ${(error as Error).message}`, "BAD_OUTPUT");
  }
}

function syncDirectory(path: string): void {
  const directory = openSync(path, "r");
  try {
    fsyncSync(directory);
  } finally {
    closeSync(directory);
  }
}

/** Tries the endpoints in order and returns the first snapshot response. If all fail, the error lists each reason. */
async function requestSnapshot(
  context: Context,
  argv: SaveArguments,
  endpoints: ReturnType<typeof findEndpoints>,
  timeoutMs: number,
): Promise<{ readonly response: IncomingMessage; readonly address: string }> {
  const reasons: string[] = [];
  const tls = findTls(argv, context);
  const login = await findLogin(argv, context);
  for (const { address } of endpoints) {
    const asked = await ask(address, argv.consistency, timeoutMs, tls, login);
    if (typeof asked !== "string") return { response: asked, address };
    reasons.push(`${address}: ${asked}`);
  }
  const hint = stoppedHint(argv.endpoints, context.env, context.cwd);
  throw new CliError(
    "UNAVAILABLE",
    EXIT.unavailable,
    `no node provided a snapshot: ${reasons.join(" | ")}${hint === null ? "" : `; ${hint}`}`,
  );
}

async function ask(
  address: string,
  consistency: string,
  timeoutMs: number,
  tls: Tls | null,
  login: Login | null,
): Promise<IncomingMessage | string> {
  const parts = splitAddress(address);
  if (parts === null) return "it is not HOST:PORT";
  const startRequest = await requestOver(tls);
  return new Promise((done) => {
    const path = `/v1/snapshot?consistency=${consistency}`;
    const request = startRequest({ ...parts, path, headers: headersOf(login), agent: false }, (response) => {
      clearTimeout(timer);
      done(response.statusCode === 200 ? response : refusal(response));
    });
    const timer = setTimeout(() => request.destroy(new Error(`no answer within ${timeoutMs} ms`)), timeoutMs);
    request.once("error", (error: NodeJS.ErrnoException) => {
      clearTimeout(timer);
      done(whyNoAnswer(error, tls));
    });
    request.end();
  });
}

/**
 * Returns the reason for an error response. Throws if access was denied, because every other node would deny it too.
 */
async function refusal(response: IncomingMessage): Promise<string> {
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

/** Writes the response to the file while verifying it. Fails if the node sends nothing for `timeoutMs`. */
async function receive(
  context: Context,
  response: IncomingMessage,
  {
    address,
    file,
    timeoutMs,
  }: { readonly address: string; readonly file: number; readonly timeoutMs: number },
): Promise<SnapshotFileParser> {
  const { SnapshotFileParser } = await import("@raftkv/node");
  const progress = new Progress(context.err, {
    shownFrom: 10_000,
    format: () => "saving {bar} {percentage}%",
    line: (percent) => `saving: ${percent}%`,
  });
  // A snapshot contains the history in revision order, followed by the keys. Each revision and each key counts as one
  // step of progress, so the total is `head.revision + head.keys`.
  let [revision, keys] = [0, 0];
  const parser: SnapshotFileParser = new SnapshotFileParser("the received snapshot", {
    record: (key) => {
      if (key[0] === CHANGE) revision = key.readUIntBE(3, 6);
      else if (key[0] === LATEST) keys += 1;
    },
    chunk: () => {
      const { head } = parser;
      if (head === null) return;
      const seen = keys > 0 ? head.revision : revision;
      progress.at(Math.min(seen + keys, head.revision + head.keys), head.revision + head.keys);
    },
  });
  response.setTimeout(timeoutMs, () => response.destroy(new Error(`no data for ${timeoutMs} ms`)));
  try {
    for await (const piece of response) {
      parser.push(piece as Buffer);
      writeFileSync(file, piece as Buffer);
    }
    parser.end();
  } catch (error) {
    throw failure(error as NodeJS.ErrnoException, address);
  } finally {
    progress.end();
  }
  return parser;
}

/** The key prefixes of the two record types that measure progress (docs/internals/storage-format.md). */
const CHANGE = 0x48;
const LATEST = 0x4c;

function failure(error: NodeJS.ErrnoException, address: string): Error {
  if (error.code === "SNAPSHOT_DAMAGED")
    return new CliError(error.code, EXIT.negative, `${address}: ${error.message}`);
  // Local errors, such as a full disk or an unknown format, do not mean that the node is unavailable.
  if (error.syscall === "write" || error.code === "UNKNOWN_FORMAT") return error;
  return new CliError(
    "UNAVAILABLE",
    EXIT.unavailable,
    `the download from ${address} failed: ${error.message}; nothing was saved`,
  );
}

function tell(context: Context, { json }: SaveArguments, path: string, parser: SnapshotFileParser): ExitCode {
  const { about, digest, head } = parser;
  const bytes = statSync(path).size;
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
  if (json) sayJson(context, facts);
  else {
    const { index, keys, node, revision } = facts;
    say(
      context,
      `saved ${path}: ${counted(keys, "key")} at revision ${revision}, index ${index}, ${bytes} bytes, from ${node}`,
    );
  }
  return EXIT.done;
}
