// Builds the writes that add a job. A job's "entry" is its key under `due`, whose name begins with the due time. A job
// may also need a key under `payload` for large data, and one under `job` that maps its id to the entry.
import { compare, put } from "../model/operations.js";
import type { JobOperation, Operation } from "../model/operations.js";
import { toOperation, txn } from "../model/txn.js";
import type { QueueContext } from "./context.js";
import { NO_DATA, encodeJob, isEntryName, isInline } from "./layout.js";
import type { StoredJob } from "./layout.js";
import { nameAfter, nameInLine } from "./lines.js";
import type { NamingClock } from "./lines.js";

export const JOB_DEFAULTS = { attempts: 5, backoffMs: 1_000 };

export const NOT_ATTEMPTED = { failed: 0, error: null, diedAtMs: null };

export interface NewJob extends StoredJob {
  readonly delayMs: number;
}

export type AddingContext = Pick<QueueContext, "layout" | "limits" | "retries"> & {
  readonly clock: NamingClock;
};

/** Returns whether the job's data is small enough to be stored in its entry. */
export function fitsEntry({ limits }: AddingContext, { data, extras }: StoredJob): boolean {
  if (extras === undefined) return isInline(data, limits());
  return isInline(data, { valueBytes: limits().valueBytes - Buffer.byteLength(JSON.stringify(extras)) });
}

/** Returns the job's id, and the writes that add it if that id is free. */
export function jobWrites(context: AddingContext, job: NewJob): { id: string; writes: Operation[] } {
  const { clock, layout } = context;
  const { data, delayMs, extras } = job;
  // The plain name is also the default id. The entry's name adds a mark for a priority or newer option (lines.ts).
  const plainName = nameAfter(clock, delayMs, extras);
  const id = job.id ?? plainName;
  const name = nameInLine(plainName, extras);
  // Only a job whose id is the name of its entry can be found without a key under `job`.
  const stored = name === plainName ? job : { ...job, id };
  const isLarge = !fitsEntry(context, job);
  const writes = [put(layout.due + name, encodeJob(isLarge ? { ...stored, data: NO_DATA } : stored))];
  if (isLarge) writes.push(put(layout.payload + id, data));
  if (stored.id !== null) writes.push(put(layout.job + id, name));
  // Without a fresh reading of the cluster's time, the due time may be too early. A key with a TTL then enforces the
  // delay, because workers skip an entry while its key under `delay` exists.
  if (delayMs > 0 && !clock.isFresh)
    writes.push(put(layout.delay + name, "", { ttlSeconds: delayMs / 1000 }));
  return { id, writes };
}

export function jobOperation(
  context: AddingContext & { readonly stm: Pick<QueueContext["stm"], "prefix"> },
  job: NewJob,
): JobOperation {
  const { layout, stm } = context;
  const { id, writes } = jobWrites(context, job);
  // Even a generated id may be taken, if the operation is committed twice or the program reuses the id.
  // An id that has the form of an entry's name may belong to a job that has no key under `job`.
  const prefixesToCheck = isEntryName(id) ? [layout.job, layout.due] : [layout.job];
  if (job.extras?.once === true) prefixesToCheck.push(layout.result);
  const isNew = prefixesToCheck.map((prefix) => compare(prefix + id).version.equals(0));
  const { op, nested } = toOperation(
    txn()
      .if(...isNew)
      .then(...writes),
  );
  return { op, asText: true, nested, id, namespace: stm.prefix };
}
