// `raftkv queue unpurge` reads the deleted jobs from the history, and writes them back as an import would. It does not
// use an undo, because an import writes each job whole, and skips one whose id has been taken again (C15, F15).
import type { Client, Lock, WatchEvent } from "@raftkv/client";
import { Layout, decodeJob } from "@raftkv/client/queue-layout";
import type { Context } from "../../base/context.js";
import { CliError } from "../../base/errors.js";
import { EXIT } from "../../base/exit-codes.js";
import type { ExitCode } from "../../base/exit-codes.js";
import { withClient } from "../../connect/cluster-request.js";
import { spanOf } from "../../export/chunks.js";
import { JobImport } from "../../export/job-import.js";
import { KeyBatches } from "../../export/key-batches.js";
import { ifAbsent } from "../../export/key-changes.js";
import { Lifetimes } from "../../export/lifetimes.js";
import { counted, wholeNumber } from "../../input/numbers.js";
import { say, sayJson } from "../../output/output.js";
import { throttled } from "../../output/progress-lines.js";
import { nonEmptyText } from "../stream/options.js";
import type { QueueArguments } from "./access.js";

type Deletion = WatchEvent<string>;

/** The queue and the revisions in which it was purged. */
interface Purge {
  /** The prefixes of the queue's keys. A job is one key under `due`, `dead` or `result`, and others accompany that. */
  readonly layout: Layout;
  /** The prefix that all of them share. */
  readonly prefix: string;
  readonly fromRevision: number;
  /** 0 stands for the latest revision. */
  readonly toRevision: number;
}

export async function unpurge(
  context: Context,
  argv: QueueArguments & { from: string; to: string | undefined },
): Promise<ExitCode> {
  const namespace = argv.namespace === undefined ? "" : nonEmptyText("--namespace", argv.namespace);
  const layout = new Layout(nonEmptyText("NAME", argv.name), namespace);
  const purge: Purge = {
    layout,
    prefix: layout.due.slice(0, -"due/".length),
    fromRevision: wholeNumber("FROM", argv.from, 2),
    toRevision: argv.to === undefined ? 0 : wholeNumber("TO", argv.to, 1),
  };
  const report = throttled((line) => void context.err.write(`${line}\n`));
  // Without the lock, two commands could both find a job purged, and the second could restore it after it has run.
  const restored = await withClient(context, argv, (client, timeoutMs) =>
    client.withLock(
      `${purge.prefix}unpurge`,
      (lock) => restoreJobs(purge, { context, client, lock, timeoutMs, report }),
      { timeoutMs },
    ),
  );
  if (argv.json) sayJson(context, { restored });
  else say(context, `${counted(restored, "job")} brought back`);
  return EXIT.done;
}

interface Session {
  readonly context: Context;
  readonly client: Client;
  readonly lock: Lock;
  readonly timeoutMs: number;
  readonly report: (progressLine: string) => void;
}

/** Writes the purged jobs back, and returns their number. */
async function restoreJobs(purge: Purge, session: Session): Promise<number> {
  const { fromRevision, layout, prefix } = purge;
  const { client, context, lock, report } = session;
  const batches = new KeyBatches(client, {});
  const jobs = new JobImport(batches, (text) => context.err.write(`warning: ${text}\n`));
  const lifetimesBeforePurge = await lifetimesAt(session, prefix, fromRevision - 1);
  let hasFoundPurge = false;
  let restored = 0;
  for await (const deletions of deletionsIn(client, purge)) {
    const { key: firstKey, revision } = deletions[0] as Deletion;
    if (firstKey.startsWith(`${lock.name}/`)) continue;
    // Workers also delete jobs during a purge, by finishing them. Only deletions by the command line count.
    const author = (await lastChange(client, firstKey, revision))?.author;
    if (author?.client?.startsWith("raftkv-cli ") !== true) continue;
    hasFoundPurge = true;

    const arePurgedJobs = await Promise.all(deletions.map((one) => isStillPurgedJob(client, layout, one)));
    lock.signal.throwIfAborted();
    for (const [at, { key: name, previous }] of deletions.entries()) {
      const isPurgedJob = arePurgedJobs[at] === true;
      const accompaniesJob = name.startsWith(layout.payload) || name.startsWith(layout.delay);
      if (!previous || !(isPurgedJob || accompaniesJob)) continue;
      // A key gets back the TTL that it had left.
      const isOlderThanPurge = previous.modRevision < fromRevision;
      const lifetimes = isOlderThanPurge
        ? lifetimesBeforePurge
        : await lifetimesAt(session, name, revision - 1);
      const entry = importEntry(name, previous.value, lifetimes);
      const isAccepted = await jobs.add(entry);
      if (!isPurgedJob) continue;
      // `jobs` declines a key that it need not write along with others, such as a result.
      if (!isAccepted) await batches.add(ifAbsent([entry.key], [entry]));
      restored += 1;
      report(`${counted(restored, "job")} so far`);
    }
  }
  if (!hasFoundPurge)
    throw new CliError(
      "JOB_NOT_FOUND",
      EXIT.negative,
      "these revisions show no purge of that queue: check its name and --namespace, and run this as the same user or as root",
    );
  await jobs.end();
  return restored - jobs.leftOutJobs;
}

/** Returns true if the deleted key is a job that has not been restored, and whose id has not been used since. */
async function isStillPurgedJob(client: Client, layout: Layout, deletion: Deletion): Promise<boolean> {
  const { key, previous, revision } = deletion;
  const isJob = [layout.dead, layout.due, layout.result].some((prefix) => key.startsWith(prefix));
  if (!previous || !isJob) return false;
  const { id } = decodeJob(previous.value);
  const keys = id === null || key.startsWith(layout.result) ? [key] : [key, layout.job + id];
  const lastChanges = await Promise.all(keys.map((one) => lastChange(client, one)));
  return lastChanges.every((last) => (last?.revision ?? 0) <= revision);
}

async function lastChange(client: Client, key: string, toRevision = 0) {
  return (await client.history(key, { toRevision, limit: 1 })).entries[0];
}

function lifetimesAt({ client, timeoutMs }: Session, prefix: string, revision: number): Promise<Lifetimes> {
  const span = spanOf({ prefix: Buffer.from(prefix) });
  return Lifetimes.read(client, span, { asked: revision, timeoutMs, warn: () => {} });
}

function importEntry(name: string, value: Uint8Array, lifetimes: Lifetimes) {
  const key = Buffer.from(name);
  const ttlMs = lifetimes.remainingMs({ key, lease: 0, modRevision: 0 });
  return { kind: "entry", key, value: Buffer.from(value), ttlMs, line: 0, isRepeated: false } as const;
}

/** Yields the events of each revision that has only deleted keys, in the order of an export. */
async function* deletionsIn(
  client: Client,
  { fromRevision, prefix, toRevision }: Purge,
): AsyncGenerator<Deletion[]> {
  const [last] = (await client.history({ prefix }, { toRevision, limit: 1 })).entries;
  if (last === undefined || last.revision < fromRevision) return;
  for await (const events of client.watch({ prefix }, { fromRevision, previous: true }).transactions()) {
    if (events.every(({ kind }) => kind === "delete"))
      yield events.toSorted((one, other) => (one.key < other.key ? -1 : 1));
    if (events.some(({ revision }) => revision >= last.revision)) return;
  }
}
