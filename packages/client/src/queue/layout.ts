// The names and values of a queue's jobs. This is a stored format, which docs/reference/queues.md describes.
import { RaftKvError, isCount } from "@raftkv/protocol";
import { asBuffer } from "../base/key-value-forms.js";
import type { KeyValue } from "../model/key-value.js";
import { extrasOf, isEmpty } from "./extras.js";
import type { Extras } from "./extras.js";

export { Layout, QUEUES_PREFIX, endOf } from "./keys.js";

const DUE_DIGITS = 15;
const ORDER_DIGITS = 12;
const ENTRY = new RegExp(`^\\d{${DUE_DIGITS}}-[0-9a-z]{${ORDER_DIGITS}}-[0-9a-f]{16}$`);
const NEWLINE = 0x0a;
/** Larger data is stored apart from its entry, because every worker reads every entry. */
const INLINE_BYTES_MAX = 1_024;
/** The longest header without an error, in which every character of the id is escaped. */
const HEADER_BYTES_MAX = 600;

export function dueText(dueMs: number): string {
  return String(Math.floor(dueMs)).padStart(DUE_DIGITS, "0");
}

/** `order` sorts entries that are due at the same time, and `tag` keeps the names of different clients apart. */
export function entryName(dueMs: number, order: number, tag: string): string {
  return `${dueText(dueMs)}-${order.toString(36).padStart(ORDER_DIGITS, "0")}-${tag}`;
}

export function isEntryName(text: string): boolean {
  return ENTRY.test(text);
}

/** Reads the due time from an entry's name, which may begin with the priority `high/` or `low/`. */
export function dueMsOf(name: string): number {
  const start = name.indexOf("/") + 1;
  return Number(name.slice(start, start + DUE_DIGITS)) || 0;
}

/** One version of a key under `due`. It stands for one attempt, because every outcome deletes or rewrites the key. */
export interface Entry {
  readonly name: string;
  readonly revision: number;
  /** The name and the revision, as a claim lists them. */
  readonly version: string;
  readonly value: Uint8Array;
}

export function entryOf(name: string, { modRevision, value }: KeyValue): Entry {
  return { name, revision: modRevision, version: `${name} ${modRevision}`, value };
}

export function nameOf(version: string): string {
  return version.slice(0, version.indexOf(" "));
}

/** The value of a key under `due`, `dead` or `result`. */
export interface StoredJob {
  /** The job's id, which then has a key under `job`. If this is null, the id is the name of the entry. */
  readonly id: string | null;
  /** The number of attempts that have failed. */
  readonly failed: number;
  readonly attempts: number;
  readonly backoffMs: number;
  /** The error of the last attempt that failed. */
  readonly error: string | null;
  /** The time at which a dead job died, or a done job finished. */
  readonly diedAtMs: number | null;
  /** The job's data as JSON. It is empty if the data is under `payload`. */
  readonly data: Uint8Array;
  /** The number of attempts in a row, up to the last one, during which the worker died. */
  readonly crashes?: number;
  readonly extras?: Extras | undefined;
  /** This is set if the header could not be read. It is not stored. */
  readonly isDamaged?: true;
}

export const NO_DATA = new Uint8Array(0);

/** Stands in for a header that another program has damaged. */
const UNREADABLE = {
  id: null,
  failed: 0,
  attempts: 1,
  backoffMs: 0,
  error: null,
  diedAtMs: null,
  isDamaged: true,
} as const;

/** Returns whether data may be stored in the entry, whose header grows when an attempt fails. */
export function isInline(data: Uint8Array, { valueBytes }: { readonly valueBytes: number }): boolean {
  return data.length <= Math.min(INLINE_BYTES_MAX, valueBytes - HEADER_BYTES_MAX);
}

/** Encodes a job as a header, which is a JSON array, followed by a newline and the data. */
export function encodeJob(job: StoredJob): Uint8Array {
  const { attempts, backoffMs, data, diedAtMs, error, extras, failed, id } = job;
  const { crashes = impliedCrashes(error, failed) } = job;
  const fields: unknown[] = [id, failed, attempts, backoffMs, error, diedAtMs];
  if (!isEmpty(extras)) fields.push(crashes, extras);
  else if (crashes !== impliedCrashes(error, failed)) fields.push(crashes);
  return Buffer.concat([Buffer.from(`${JSON.stringify(fields)}\n`), data]);
}

export function decodeJob(value: Uint8Array): StoredJob {
  const end = value.indexOf(NEWLINE);
  const [id, failed, attempts, backoffMs, error, diedAtMs, crashes, extras] = fieldsOf(
    asBuffer(value).toString("utf8", 0, end),
  );
  const data = value.subarray(end + 1);
  if (!isCount(failed) || !isCount(attempts) || !isCount(backoffMs)) return { ...UNREADABLE, data };
  return {
    id: typeof id === "string" ? id : null,
    failed,
    attempts,
    backoffMs,
    error: typeof error === "string" ? error : null,
    diedAtMs: isCount(diedAtMs) ? diedAtMs : null,
    crashes: isCount(crashes) ? crashes : impliedCrashes(error, failed),
    extras: typeof extras === "object" && extras !== null ? extrasOf(extras) : undefined,
    data,
  };
}

/**
 * Returns the crash count of a header that stores none, as all headers of 0.3.0. If a job has no error, every failed
 * attempt was a crash, so most headers can omit the count.
 */
function impliedCrashes(error: unknown, failed: number): number {
  return typeof error === "string" ? 0 : failed;
}

export function damagedJob(id: string): RaftKvError {
  return new RaftKvError("INVALID_VALUE", `the stored job ${JSON.stringify(id)} is damaged`);
}

function fieldsOf(json: string): readonly unknown[] {
  try {
    const fields: unknown = JSON.parse(json);
    return Array.isArray(fields) ? fields : [];
  } catch {
    return [];
  }
}
