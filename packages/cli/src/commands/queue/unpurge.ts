// `raftkv queue unpurge` reads the deleted jobs from the history, and writes them back as an import would. It does not
// use an undo, because an import writes each job whole, and skips one whose id has been taken again (C15, F15).
// A job has several keys (see `Layout`). `JobImport` takes them in key order, and writes each job in one transaction.
import { compare } from "@raftkv/client";
import type { Client, Lock, WatchEvent } from "@raftkv/client";
import { rootOf } from "@raftkv/client/internal";
import { Layout, decodeJob } from "@raftkv/client/queue-layout";
import type { Context, ExitCode } from "@raftkv/base/command";
import { CliError, EXIT, counted } from "@raftkv/base/command";
import { withClient } from "../../connect/cluster-request.js";
import { spanOf } from "../../export/chunks.js";
import { operationsLimit } from "../../export/operations-limit.js";
import { JobImport } from "../../export/job-import.js";
import { KeyBatches } from "../../export/key-batches.js";
import { ifAbsent } from "../../export/key-changes.js";
import { Lifetimes } from "../../export/lifetimes.js";
import { nonEmptyText } from "../../input/byte-text.js";
import { wholeNumber } from "../../input/numbers.js";
import { sayDone } from "../../output/output.js";
import { throttled } from "../../output/progress-lines.js";
import type { QueueArguments } from "./access.js";

type Deletion = WatchEvent<string>;

/** As a `toRevision`, this stands for the latest revision. */
const LATEST = 0;
/** A job takes about five of a transaction's compares and operations. */
const TXN_OPERATIONS = 128;

/** The queue and the revisions in which it was purged. */
interface Purge {
  readonly layout: Layout;
  /** The prefix that all of the queue's keys share. */
  readonly prefix: string;
  readonly fromRevision: number;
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
    prefix: rootOf(layout),
    fromRevision: wholeNumber("FROM", argv.from, 2),
    toRevision: argv.to === undefined ? LATEST : wholeNumber("TO", argv.to, 1),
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
  return sayDone(context, argv.json, `${counted(restored, "job")} brought back`, { restored });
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
  const batches = new KeyBatches(client, {
    keysMax: Math.min(TXN_OPERATIONS, await operationsLimit(client)),
  });
  // A write can be held up until the lock has passed on, and another command's jobs have run. It must then do nothing.
  const fence = [compare(Buffer.from(lock.key)).createRevision.equals(lock.token)];
  const warnings: string[] = [];
  const jobs = new JobImport(batches, (text) => warnings.push(text), fence);
  const lifetimesBeforePurge = await lifetimesAt(session, prefix, fromRevision - 1);
  let hasFoundPurge = false;
  let restored = 0;
  for await (const deletions of deletionsIn(client, purge)) {
    const { key: firstKey, revision } = deletions[0] as Deletion;
    const isReleaseOfLock = firstKey.startsWith(`${lock.name}/`);
    if (isReleaseOfLock) continue;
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
      // A key gets back the TTL that it had left. One listing of TTLs serves all keys but those written in the purge.
      const isOlderThanPurge = previous.modRevision < fromRevision;
      const lifetimes = isOlderThanPurge
        ? lifetimesBeforePurge
        : await lifetimesAt(session, name, revision - 1);
      const entry = importEntry(name, previous.value, lifetimes);
      const isTakenByImport = await jobs.add(entry);
      if (!isPurgedJob) continue;
      // The import declines a key that it need not write along with others, such as a result.
      if (!isTakenByImport) await batches.add(ifAbsent([entry.key], [entry], fence));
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
  if ((await client.get(lock.key))?.createRevision !== lock.token)
    throw new CliError(
      "LOCK_LOST",
      EXIT.refused,
      "the command was held up until its lock had expired, so some jobs may still be purged: run it again",
    );
  for (const text of warnings) context.err.write(`warning: ${text}\n`);
  return restored - jobs.leftOutJobs;
}

/** Returns true if the deleted key is a job that has not been restored, and whose id has not been used since. */
async function isStillPurgedJob(client: Client, layout: Layout, deletion: Deletion): Promise<boolean> {
  const { key, previous, revision } = deletion;
  const isJob = [layout.dead, layout.due, layout.result].some((prefix) => key.startsWith(prefix));
  if (!previous || !isJob) return false;
  const { extras, id } = decodeJob(previous.value);
  if (extras?.item !== undefined)
    throw new CliError(
      "JOB_NOT_FOUND",
      EXIT.negative,
      "the items of an ordered queue cannot be brought back: add them again",
    );
  const reservesId = id !== null && !key.startsWith(layout.result);
  const keys = reservesId ? [key, layout.job + id] : [key];
  const lastChanges = await Promise.all(keys.map((one) => lastChange(client, one)));
  return lastChanges.every((last) => (last?.revision ?? 0) <= revision);
}

async function lastChange(client: Client, key: string, toRevision = LATEST) {
  return (await client.history(key, { toRevision, limit: 1 })).entries[0];
}

function lifetimesAt({ client, timeoutMs }: Session, prefix: string, revision: number): Promise<Lifetimes> {
  const span = spanOf({ prefix: Buffer.from(prefix) });
  return Lifetimes.read(client, span, { asked: revision, timeoutMs, warn: () => {} });
}

/** Presents a deleted key as if it were a line of an export. */
function importEntry(name: string, value: Uint8Array, lifetimes: Lifetimes) {
  const key = Buffer.from(name);
  const ttlMs = lifetimes.remainingMs({ key, lease: 0, modRevision: 0 });
  return { kind: "entry", key, value: Buffer.from(value), ttlMs, line: 0 } as const;
}

/** Yields the events of each revision that has only deleted keys, in key order. */
async function* deletionsIn(
  client: Client,
  { fromRevision, prefix, toRevision }: Purge,
): AsyncGenerator<Deletion[]> {
  // A watch never ends by itself, so it is stopped at the queue's last change within the range.
  const [last] = (await client.history({ prefix }, { toRevision, limit: 1 })).entries;
  if (last === undefined || last.revision < fromRevision) return;
  for await (const events of client.watch({ prefix }, { fromRevision, previous: true }).transactions()) {
    if (events.every(({ kind }) => kind === "delete"))
      yield events.toSorted((one, other) => (one.key < other.key ? -1 : 1));
    if (events.some(({ revision }) => revision >= last.revision)) return;
  }
}
