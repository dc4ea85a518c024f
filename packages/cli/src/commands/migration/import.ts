// `raftkv import --from-etcd` checks both sides, runs a `Mirror` to copy the keys, and reports the outcome.
import type { Client } from "@raftkv/client";
import type { Context, ExitCode } from "@raftkv/base/command";
import { CliError, EXIT, counted, usageError } from "@raftkv/base/command";
import { withClient } from "../../connect/cluster-request.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { spanOf } from "../../export/chunks.js";
import { quoted } from "../../export/naming.js";
import { fileArgument } from "../../input/directory-argument.js";
import { say, sayJson } from "../../output/output.js";
import { countKeys } from "../../migration/all-keys.js";
import { checkLineage } from "../../migration/lineage.js";
import { Mirror } from "../../migration/mirror.js";
import { bumpOf, prefixOf } from "../../migration/options.js";
import type { FromEtcdArguments } from "../../migration/options.js";
import { withSides } from "../../migration/sides.js";
import type { Sides } from "../../migration/sides.js";
import { ImportState, Stop } from "../../migration/state.js";
import { copyUsers, requireProtection } from "../../migration/users.js";

type Arguments = ClusterOptions & FromEtcdArguments;

interface Parts extends Sides {
  readonly client: Client;
  readonly prefix: Buffer | null;
  readonly bumpRevision: number | null;
  readonly state: ImportState;
}

const NEXT_STEP =
  ". Go on with the cluster's data, or give it up for etcd's with --replace and a new --state";
const STOP_SIGNALS = ["SIGINT", "SIGTERM"] as const;

export async function importFromEtcd(context: Context, argv: Arguments): Promise<ExitCode> {
  const { fromCacert: cacert, fromCert: cert, fromEtcd: endpoints, fromKey: tlsKey, fromUser: user } = argv;
  const prefix = prefixOf(argv);
  const bumpRevision = bumpOf(argv);
  const span = spanOf({ prefix: prefix ?? Buffer.alloc(0) });
  const state = new ImportState(
    argv.state === undefined ? null : fileArgument(context, "--state", argv.state),
  );
  if (state.stopped.code !== "")
    throw new CliError(
      state.stopped.code,
      EXIT.refused,
      `the import of this --state has ended for good: ${state.stopped.message}`,
    );
  await withSides(context, argv, { way: "from", span, endpoints, cacert, cert, tlsKey, user }, (sides) => {
    const run = async (client: Client): Promise<void> => {
      const parts = { ...sides, client, prefix, bumpRevision, state };
      await prepareImport(parts, argv);
      await runMirror(context, argv, parts);
    };
    return withClient(context, argv, run, argv.state === undefined ? {} : { clientName: state.author });
  });
  return EXIT.done;
}

/** Checks both sides before any key is changed. @throws {CliError} if the import cannot proceed. */
async function prepareImport(parts: Parts, { follow, replace, withUsers, yes }: Arguments): Promise<void> {
  const { cluster, etcd, prefix, state, warn } = parts;
  await parts.connect();
  if (!yes) await requireProtection(etcd, cluster);
  const importIdentity = `${etcd.clusterId} ${cluster.clusterId} ${prefix?.toString("hex") ?? ""}`;
  const where = prefix === null ? "" : ` below ${quoted(prefix)}`;
  // `state.sides` is empty in the first run. A resumed run must be for the same two clusters and prefix.
  if (state.sides === "") {
    const revision = await cluster.revision();
    state.checked = { revision, keys: await countKeys(cluster, revision) };
    state.replaces = state.checked.keys > 0;
    if (state.replaces)
      await requireReplaceable(parts, replace, `${counted(state.checked.keys, "key")}${where}`);
    state.sides = importIdentity;
    state.save();
  } else if (state.sides !== importIdentity)
    throw usageError("--state belongs to an import of another etcd, cluster or prefix: name a new file");
  // A second copy would bring back a user who has been deleted since.
  if (withUsers && !state.hasCopiedUsers) {
    for (const note of await copyUsers(etcd, cluster, state)) warn(note);
    state.hasCopiedUsers = true;
    state.save();
  }
  etcd.onConnected = (client, options) => checkLineage(state, etcd.range.key, client, options);
  if ((await countKeys(etcd)) === 0) {
    const hint = prefix === null ? "" : ": check --from-prefix, and whether it begins with a /";
    if (prefix !== null && !follow && !yes)
      throw usageError(`etcd has no keys${where}${hint}; --yes accepts that`, "NOT_CONFIRMED");
    warn(`etcd has no keys${where}${hint}`);
  }
}

async function requireReplaceable(
  { client, etcd, prefix }: Parts,
  replace: boolean,
  keysText: string,
): Promise<void> {
  const hint = `${prefix === null ? "--from-prefix moves one program beside them, and " : ""}--replace overwrites or deletes them`;
  if (!replace) throw usageError(`the cluster has ${keysText}; ${hint}`, "NOT_EMPTY");
  // The copy cannot delete a stream's internal keys, so it would fail halfway.
  for await (const { name } of client.streams({ prefix: prefix ?? Buffer.alloc(0) }, { limit: 1 })) {
    const advice = "--replace does not delete streams: see `raftkv stream list`, and delete them first";
    throw usageError(`the cluster has the stream ${quoted(Buffer.from(name))}, and ${advice}`, "NOT_EMPTY");
  }
  // A supervisor may restart the import with --replace after etcd has lost its data. That must not empty the cluster.
  if ((await countKeys(etcd)) === 0)
    throw new Stop(
      "SOURCE_WENT_BACK",
      `etcd has no such keys, and may have lost its data, so the cluster keeps its ${keysText}`,
    );
}

/** Runs the mirror to its end, and reports the outcome. */
async function runMirror(context: Context, argv: Arguments, parts: Parts): Promise<void> {
  const { cluster, etcd, state, timeoutMs } = parts;
  const switchRequest = new AbortController();
  // The first Ctrl-C asks the import to finish, and a second one terminates the process.
  const onSignal = (): void => {
    for (const signal of STOP_SIGNALS) process.off(signal, onSignal);
    etcd.retryForMs = timeoutMs;
    switchRequest.abort();
  };
  const follow = (revision: number): AbortSignal => {
    for (const signal of STOP_SIGNALS) process.on(signal, onSignal);
    etcd.retryForMs = Infinity;
    context.err.write(
      `copied revision ${revision}; following. To switch, stop etcd's writers and press Ctrl-C\n`,
    );
    return switchRequest.signal;
  };
  const mirror = new Mirror({
    ...parts,
    source: etcd,
    target: cluster,
    isRehearsal: argv.yes,
    err: context.err,
    follow: argv.follow ? follow : null,
  });
  try {
    await mirror.run();
  } catch (error) {
    if (error instanceof Stop || (error instanceof CliError && error.code === "UNAVAILABLE"))
      throw recordFailure(state, error, mirror.revision);
    throw error;
  } finally {
    // This call removes the signal handlers.
    onSignal();
  }
  const { keys, revision } = state.checked;
  const leases = mirror.leases.count;
  const totals = `${counted(keys, "key")} and ${counted(leases, "lease")}`;
  if (argv.json) sayJson(context, { keys, leases, etcdRevision: mirror.revision, revision });
  else {
    say(context, `imported ${totals} of etcd's revision ${mirror.revision}; the cluster is at ${revision}`);
  }
}

/**
 * Saves the state, and returns the error with how far the import came. A `Stop` is saved too, so that the same import
 * cannot be resumed.
 */
function recordFailure(state: ImportState, error: CliError, etcdRevision: number): CliError {
  const { code, exitCode } = error;
  const progress =
    etcdRevision === 0
      ? "a copy was under way, so the cluster may lack keys"
      : `etcd was followed up to revision ${etcdRevision}`;
  let message = `${error.message}; ${progress}`;
  if (error instanceof Stop) {
    message = `${error.message}; the import changes nothing more; ${progress}${NEXT_STEP}`;
    state.stopped = { code, message };
  }
  state.save();
  return new CliError(code, exitCode, message, { etcdRevision });
}
