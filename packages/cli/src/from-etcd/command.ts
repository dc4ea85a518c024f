import type { Client } from "@raftkv/client";
import { StatusError, toId } from "@raftkv/etcd";
import { withClient } from "../connect/cluster-request.js";
import type { ClusterOptions } from "../connect/cluster-request.js";
import { findEndpoints, namedCluster, parseEndpoints, wantedCluster } from "../connect/endpoints.js";
import { awaitNewPassword, findLogin, latestLogin } from "../connect/login.js";
import { findTls, latestTls, requestOver } from "../connect/tls.js";
import type { Context } from "../base/context.js";
import { CliError, usageError } from "../base/errors.js";
import { EXIT } from "../base/exit-codes.js";
import type { ExitCode } from "../base/exit-codes.js";
import { quoted } from "../export/naming.js";
import { unescapeText } from "../input/arguments.js";
import { parseDuration } from "../input/duration.js";
import { counted, wholeNumber } from "../input/numbers.js";
import { say, sayJson } from "../output/output.js";
import { Progress, throttled } from "../output/progress-lines.js";
import { countKeys, rangeOf } from "./all-keys.js";
import { Link } from "./link.js";
import type { LinkOptions, User } from "./link.js";
import { Mirror, RETRY_FOR_MS } from "./mirror.js";
import { BUMP_REVISION, prefixOf } from "./options.js";
import type { FromEtcdArguments } from "./options.js";

type Arguments = ClusterOptions & FromEtcdArguments;
type Warn = LinkOptions["warn"];

const SHOWN_FROM_KEYS = 10_000;
const STOP_SIGNALS = ["SIGINT", "SIGTERM"] as const;

export async function importFromEtcd(context: Context, argv: Arguments): Promise<ExitCode> {
  const warn: Warn = (text) => void context.err.write(`warning: ${text}\n`);
  const timeoutMs = parseDuration("--timeout", argv.timeout);
  const bumpRevision =
    argv.bumpRevision === undefined ? BUMP_REVISION : wholeNumber("--bump-revision", argv.bumpRevision, 1);
  const prefix = prefixOf(argv);
  const source = new Link(await sourceOf(context, argv, warn), timeoutMs);
  const target = new Link(await targetOf(context, argv, warn), timeoutMs);
  try {
    await withClient(context, argv, async (client) => {
      await checkSides({ client, prefix, source, target }, argv);
      source.retryForMs = target.retryForMs = Math.max(timeoutMs, RETRY_FOR_MS);
      await move(context, argv, { client, prefix, source, target, bumpRevision, timeoutMs, warn });
    });
    return EXIT.done;
  } catch (error) {
    throw error instanceof StatusError ? refusalOf(error) : error;
  } finally {
    source.close();
    target.close();
  }
}

interface Move {
  readonly client: Client;
  readonly prefix: Buffer | null;
  readonly source: Link;
  readonly target: Link;
  readonly bumpRevision: number;
  readonly timeoutMs: number;
  readonly warn: Warn;
}

async function move(context: Context, argv: Arguments, { timeoutMs, ...parts }: Move): Promise<void> {
  const { source, target } = parts;
  const tell = (line: string): void => void context.err.write(`${line}\n`);
  let told = "";
  const tellThrottled = throttled((line) => {
    if (line !== told) tell(line);
    told = line;
  });
  const progress = new Progress(context.err, {
    shownFrom: SHOWN_FROM_KEYS,
    format: (total) => `copying {bar} {percentage}% of ${total} keys`,
    line: (percent) => `copying: ${percent}%`,
  });
  const mirror = new Mirror({
    ...parts,
    onCopied: (keys, total) => progress.at(keys, total),
    onFollowed: (revision, latest) =>
      tellThrottled(`at revision ${revision} of etcd, ${latest - revision} behind`),
  });
  try {
    await mirror.copy().finally(() => progress.end());
    if (argv.follow) {
      source.retryForMs = Infinity;
      await untilSwitch((stop) => {
        stop.addEventListener("abort", () => (source.retryForMs = timeoutMs));
        tell(
          `copied revision ${mirror.revision}; following. To switch, stop etcd's writers and press Ctrl-C`,
        );
        return mirror.follow(stop);
      }).catch((error: unknown) => {
        if (!(error instanceof CliError) || error.code !== "UNAVAILABLE") throw error;
        const message = `${error.message}; etcd was followed up to revision ${mirror.revision}`;
        throw new CliError(error.code, error.exitCode, message, { etcdRevision: mirror.revision });
      });
    }
    const [keys, leases, revision] = [await countKeys(target), mirror.leaseCount, await target.revision()];
    if (argv.json) sayJson(context, { keys, leases, etcdRevision: mirror.revision, revision });
    else {
      const what = `${counted(keys, "key")} and ${counted(leases, "lease")}`;
      say(context, `imported ${what} of etcd's revision ${mirror.revision}; the cluster is at ${revision}`);
    }
  } finally {
    await mirror.close();
  }
}

/** Runs `body`. The first Ctrl-C asks it to finish, and a second Ctrl-C terminates the process. */
async function untilSwitch(body: (stop: AbortSignal) => Promise<void>): Promise<void> {
  const stop = new AbortController();
  const onSignal = (): void => {
    for (const signal of STOP_SIGNALS) process.off(signal, onSignal);
    stop.abort();
  };
  for (const signal of STOP_SIGNALS) process.on(signal, onSignal);
  try {
    await body(stop.signal);
  } finally {
    for (const signal of STOP_SIGNALS) process.off(signal, onSignal);
  }
}

/** Checks the source and the target before anything is changed. @throws {CliError} if the import cannot proceed. */
async function checkSides(
  { client, prefix, source, target }: Pick<Move, "client" | "prefix" | "source" | "target">,
  { replace }: Arguments,
): Promise<void> {
  await source.revision();
  const keys = await countKeys(target).catch((error: unknown) => {
    if (!(error instanceof CliError)) throw error;
    throw new CliError(error.code, error.exitCode, `${error.message}; the import needs --etcd-api on`);
  });
  if (source.clusterId === target.clusterId) throw usageError("--from-etcd names the cluster itself");
  if (keys === 0) return;
  // Fail early if the target has a stream. The copy cannot delete a stream's internal keys, so it would fail halfway.
  for await (const { name } of client.streams({ prefix: prefix ?? Buffer.alloc(0) }, { limit: 1 })) {
    const advice = "--replace does not delete streams: see `raftkv stream list`, and delete them first";
    throw usageError(`the cluster has the stream ${quoted(Buffer.from(name))}, and ${advice}`, "NOT_EMPTY");
  }
  if (replace) return;
  const hint = "--replace makes it equal to etcd, and deletes the keys that are not in etcd";
  const where = prefix === null ? "" : ` below ${quoted(prefix)}`;
  throw usageError(`the cluster has ${counted(keys, "key")}${where}; ${hint}`, "NOT_EMPTY");
}

function refusalOf({ message }: StatusError): CliError {
  const isAboutUser = /user name is empty|permission denied|authentication failed/.test(message);
  const hint = isAboutUser
    ? "; --from-user must name a user who may read all keys and leases, or those of --from-prefix"
    : "";
  return new CliError("ETCD_REFUSED", EXIT.refused, message + hint);
}

async function sourceOf(context: Context, argv: Arguments, warn: Warn): Promise<LinkOptions> {
  const endpoints = parseEndpoints("--from-etcd", unescapeText(argv.fromEtcd ?? ""));
  const tls = await sourceTls(context, argv);
  const user = sourceUser(context, argv);
  return {
    name: "etcd",
    addresses: endpoints.map(({ address }) => address),
    range: rangeOf(prefixOf(argv)),
    tls,
    user: () => Promise.resolve(user),
    clusterId: null,
    warn,
  };
}

async function sourceTls({ cwd, env }: Context, argv: Arguments): Promise<LinkOptions["tls"]> {
  const files = {
    endpoints: argv.fromEtcd,
    cacert: argv.fromCacert,
    cert: argv.fromCert,
    tlsKey: argv.fromKey,
  };
  // The RAFTKV_ variables hold the target's certificates, so they must not apply to etcd.
  const others = Object.fromEntries(Object.entries(env).filter(([name]) => !name.startsWith("RAFTKV_")));
  try {
    const tls = findTls(files, { cwd, env: others });
    // This call is made only to check that the certificate and the key match.
    await requestOver(tls);
    return () => latestTls(files, { cwd, env: others }, tls);
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    const message = error.message
      .replaceAll(/--(cacert|cert|key)\b/g, "--from-$1")
      .replace(/ \(RAFTKV_.*\)/, "");
    throw usageError(message, error.code);
  }
}

function sourceUser({ env }: Context, { fromUser }: Arguments): User | null {
  if (fromUser === undefined) return null;
  const name = unescapeText(fromUser);
  const password = env["RAFTKV_FROM_PASSWORD"];
  // Unlike in etcdctl, NAME:PASSWORD is rejected, because other users on the machine can read a process's arguments.
  if (name === "" || name.includes(":") || password === undefined)
    throw usageError("--from-user takes only a name: put the password into RAFTKV_FROM_PASSWORD");
  return { name, password };
}

/** Returns the options for reaching the target through etcd's API. Only that API can grant a lease with a given id. */
async function targetOf(context: Context, argv: Arguments, warn: Warn): Promise<LinkOptions> {
  // A password prompt, or a password error, should come before any other work.
  await findLogin(argv, context);
  const tls = findTls(argv, context);
  const { cwd, env } = context;
  const clusterId = namedCluster(argv, env) ?? wantedCluster(argv.endpoints, env, cwd);
  return {
    name: "the cluster",
    addresses: findEndpoints(argv.endpoints, env, cwd).map(({ address }) => address),
    range: rangeOf(prefixOf(argv)),
    tls: () => latestTls(argv, context, tls),
    user: async () => {
      const login = await latestLogin(argv, context);
      return login === null ? null : { name: login.user, password: login.password };
    },
    awaitNewPassword: ({ name, password }, closed) =>
      awaitNewPassword(argv, context, { user: name, password }, closed),
    clusterId: clusterId === null ? null : toId(BigInt(`0x${clusterId.slice(0, 16)}`)),
    warn,
  };
}
