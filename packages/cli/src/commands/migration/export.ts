// `raftkv export --to-etcd` copies one revision of the cluster's keys and leases to etcd, in the steps of copy.ts.
import { rangeContains } from "@raftkv/base";
import type { KeyRange } from "@raftkv/base";
import { streamOfKey } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { queueOfTimeStream } from "@raftkv/client/internal";
import type { KeyValue } from "@raftkv/etcd";
import type { Context } from "@raftkv/base/command";
import { CliError, EXIT, counted, usageError } from "@raftkv/base/command";
import { withClient } from "../../connect/cluster-request.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { chunksOf, streamsIn } from "../../export/chunks.js";
import { Lifetimes } from "../../export/lifetimes.js";
import { quoted } from "../../export/naming.js";
import { say, sayJson } from "../../output/output.js";
import { allKeys, countKeys, isUnchanged } from "../../migration/all-keys.js";
import { pairsOf, planCopy, requireEqual } from "../../migration/copy.js";
import type { Plan } from "../../migration/copy.js";
import { EtcdWriter } from "../../migration/etcd-writer.js";
import { Leases } from "../../migration/leases.js";
import { RETRY_FOR_MS, isCompacted } from "../../migration/link.js";
import {
  NOTHING_MISSED,
  expiryNote,
  missedChanges,
  refuseMissedWrites,
} from "../../migration/missed-changes.js";
import type { ToEtcdArguments } from "../../migration/options.js";
import { withSides } from "../../migration/sides.js";
import type { Sides } from "../../migration/sides.js";
import { stepsFrom } from "../../migration/steps.js";
import { repeat } from "../../migration/tasks.js";
import { requireProtection } from "../../migration/users.js";

type Arguments = ClusterOptions & ToEtcdArguments;

export function exportToEtcd(context: Context, argv: Arguments, span: KeyRange): Promise<void> {
  const { toCacert: cacert, toCert: cert, toEtcd: endpoints, toKey: tlsKey, toUser: user } = argv;
  return withSides(context, argv, { way: "to", span, endpoints, cacert, cert, tlsKey, user }, (sides) =>
    withClient(context, argv, (client) => copyOnce(context, argv, { ...sides, client, span })),
  );
}

async function copyOnce(
  context: Context,
  argv: Arguments,
  parts: Sides & { client: Client; span: KeyRange },
): Promise<void> {
  const { client, cluster, etcd, span, warn } = parts;
  await parts.connect();
  if (!argv.yes) await requireProtection(cluster, etcd);
  const revision = await cluster.revision();
  const timeoutMs = RETRY_FOR_MS;
  const beganMs = performance.now();
  const writer = new EtcdWriter(
    etcd,
    await Lifetimes.read(client, span, { asked: revision, timeoutMs, warn: () => {} }),
  );
  const streams = await streamsIn(client, span, { timeoutMs });
  // A stream's records lie in internal keys ("chunks"), which are not copied.
  const isOrdinary = ({ key }: KeyValue): boolean =>
    streamOfKey(key) === null || !streams.some(({ name }) => rangeContains(chunksOf(name), key));
  const steps = stepsFrom(cluster, revision, context.err);
  const pairs = (doing: string) => pairsOf(steps.keys(doing, isOrdinary), allKeys(etcd, 0));
  const plan = await planCopy(pairs("reading"), { isDone: writer.isCopied });
  // The wrong cluster or a mistyped prefix must not empty etcd.
  if (plan.keys === 0)
    throw usageError("the cluster has no such keys, so etcd stays as it is; a prefix needs --prefix");
  if (!argv.replace) refuseDeletions(plan);
  // A queue's time stream only serves as a clock, and holds no data.
  const lost = streams.find(({ name }) => queueOfTimeStream(Buffer.from(name).toString("latin1")) === null);
  if (lost !== undefined && !argv.partial)
    throw usageError(
      `etcd cannot hold streams, such as ${quoted(lost.name)}, so nothing was written; --partial leaves them out`,
      "NOT_CONFIRMED",
    );
  if (streams.length > 0) warn(`left out ${counted(streams.length, "stream")}, which etcd cannot hold`);

  const leases = new Leases({
    source: cluster,
    target: etcd,
    copiesAll: span.start.length === 0,
    client: null,
  });
  const stopRenewing = new AbortController();
  // This keeps the copied leases alive, and `false` allows other clients to renew them too. Errors are ignored here,
  // because the calls below report a long outage.
  repeat(
    stopRenewing.signal,
    () => leases.renewDue(false),
    () => {},
  );
  try {
    await leases.copy(plan.leases);
    await leases.compare();
    await steps.write(plan, (changes) => writer.write(changes));
    await requireEqual(pairs("comparing"), (pair) => writer.isCopied(pair) || writer.hasExpired(pair));
    await leases.renewAll(false);
    if (leases.hasLost) throw unfinishedError("a lease has expired in etcd");
  } catch (error) {
    throw isCompacted(error) ? unfinishedError(`the cluster has compacted revision ${revision}`) : error;
  } finally {
    stopRenewing.abort();
  }
  const latest = await cluster.revision();
  const isCurrent = await isUnchanged(cluster, revision, latest, await countKeys(cluster, revision));
  const keysAt = (at: number) =>
    stepsFrom(cluster, at, context.err).keys("looking for later writes", isOrdinary);
  const missed = isCurrent
    ? NOTHING_MISSED
    : await missedChanges(cluster, pairsOf(keysAt(latest), keysAt(revision)), revision, (key) =>
        writer.mayHaveExpired(key, beganMs),
      );
  if (missed.expired > 0) warn(expiryNote(missed, "the cluster"));
  const advice =
    "stop its writers, and export again with --replace, which deletes the keys that only etcd has";
  refuseMissedWrites(missed, "the cluster", advice);
  const { keys } = plan;
  const deleted = plan.surplus.length;
  const etcdRevision = await etcd.revision();
  if (etcdRevision < revision)
    warn(
      `etcd is at the lower revision ${etcdRevision}: restart the clients that remember a revision, and reset stored fencing tokens`,
    );
  const totals = `${counted(keys, "key")} and ${counted(leases.count, "lease")}`;
  if (argv.json) sayJson(context, { keys, leases: leases.count, deleted, revision, etcdRevision });
  else
    say(
      context,
      `exported ${totals} of revision ${revision}, and deleted ${counted(deleted, "key")} in etcd; both sides ${missed.expired === 0 ? "are equal" : "were equal until those expiries"}`,
    );
}

const unfinishedError = (cause: string): CliError =>
  new CliError(
    "SIDES_DIFFER",
    EXIT.refused,
    `${cause} during the export: run it again, and it writes only what is missing`,
  );

/** Throws NOT_EMPTY if the plan would delete keys in etcd, even if only to recreate them. */
function refuseDeletions({ puts, surplus }: Plan): void {
  const misplaced = puts.filter(({ step }) => step === "recreate").map(({ key }) => key);
  const [keys, what] =
    surplus.length > 0 ? [surplus, "that the cluster lacks"] : [misplaced, "in another order of creation"];
  if (keys[0] === undefined) return;
  const finding = `etcd has ${counted(keys.length, "key")} ${what}, such as ${quoted(Buffer.from(keys[0], "latin1"))}`;
  throw usageError(
    `${finding}, so nothing was written; --replace deletes such keys, and \`export PREFIX --prefix\` spares those of other programs`,
    "NOT_EMPTY",
  );
}
