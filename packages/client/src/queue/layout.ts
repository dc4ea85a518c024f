// The keys and values of a queue. This is a stored format, which docs/reference/queues.md describes.
import { RaftKvError } from "@raftkv/protocol";
import { asBuffer } from "../base/key-value-forms.js";
import type { KeyValue } from "../model/key-value.js";

export const QUEUES_PREFIX = "queues/";
const VERSION = "v1";

const DUE_DIGITS = 15;
const ORDER_DIGITS = 12;
const ENTRY = new RegExp(`^\\d{${DUE_DIGITS}}-[0-9a-z]{${ORDER_DIGITS}}-[0-9a-f]{16}$`);
const NEWLINE = 0x0a;
const ERROR_CHARACTERS_MAX = 2_000;
/** Larger data is stored apart from its entry, because every worker reads every entry. */
const INLINE_BYTES_MAX = 1_024;
/** The longest header without an error, in which every character of the id is escaped. */
const HEADER_BYTES_MAX = 600;

/**
 * The key prefixes of one queue. An entry's name follows `due` and `delay`, a shift's name follows `claim` and
 * `claimer`, and a job's id follows the others.
 */
export class Layout {
  readonly claim: string;
  readonly claimer: string;
  readonly dead: string;
  readonly delay: string;
  readonly due: string;
  readonly job: string;
  readonly payload: string;
  /** The name of the stream that reveals the cluster's time. */
  readonly time: string;
  /** The keys that workers watch. The range leaves out the payloads. */
  readonly watched: { readonly start: string; readonly end: string };

  /** `namespace` is only for readers that see whole keys. A namespaced client adds its prefix by itself. */
  constructor(name: string, namespace = "") {
    const root = `${namespace}${QUEUES_PREFIX}${name}/${VERSION}/`;
    this.claim = `${root}claim/`;
    this.claimer = `${root}claimer/`;
    this.dead = `${root}dead/`;
    this.delay = `${root}delay/`;
    this.due = `${root}due/`;
    this.job = `${root}job/`;
    this.payload = `${root}payload/`;
    this.time = `${root}time`;
    this.watched = { start: this.claim, end: endOf(this.due) };
  }
}

/** Returns the first key after all keys with a prefix that ends in a slash. */
export function endOf(prefix: string): string {
  return `${prefix.slice(0, -1)}0`;
}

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

export function dueMsOf(name: string): number {
  return Number(name.slice(0, DUE_DIGITS)) || 0;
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

/** The value of a key under `due` or `dead`. */
export interface StoredJob {
  /** The job's id, which then has a key under `job`. If this is null, the id is the name of the entry. */
  readonly id: string | null;
  /** The number of attempts that have failed. */
  readonly failed: number;
  readonly attempts: number;
  readonly backoffMs: number;
  /** The error of the last attempt that failed. */
  readonly error: string | null;
  readonly diedAtMs: number | null;
  /** The job's data as JSON. It is empty if the data is under `payload`. */
  readonly data: Uint8Array;
  /** The number of attempts in a row, up to the last one, during which the worker died. */
  readonly crashes?: number;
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

export function encodeJob(job: StoredJob): Uint8Array {
  const { attempts, backoffMs, crashes = 0, data, diedAtMs, error, failed, id } = job;
  const fields = [id, failed, attempts, backoffMs, error, diedAtMs];
  // Every failed attempt of a job without an error was a crash, so only a job with an error needs the count.
  if (crashes > 0 && error !== null) fields.push(crashes);
  return Buffer.concat([Buffer.from(`${JSON.stringify(fields)}\n`), data]);
}

export function decodeJob(value: Uint8Array): StoredJob {
  const end = value.indexOf(NEWLINE);
  const [id, failed, attempts, backoffMs, error, diedAtMs, crashes] = fieldsOf(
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
    crashes: typeof error !== "string" ? failed : isCount(crashes) ? crashes : 0,
    data,
  };
}

export function damagedJob(id: string): RaftKvError {
  return new RaftKvError("INVALID_VALUE", `the stored job ${JSON.stringify(id)} is damaged`);
}

/** Describes whatever a handler has thrown, in a text that is short enough to store. */
export function errorText(error: unknown): string {
  let text: string;
  try {
    const { message, name } = Object(error) as Partial<Error>;
    if (error instanceof RaftKvError) text = `${error.code}: ${error.message}`;
    else if (typeof message === "string") text = message || String(name);
    else text = typeof error === "string" ? error : JSON.stringify(error) || typeof error;
  } catch {
    text = "the handler threw a value that cannot be printed";
  }
  return text.length > ERROR_CHARACTERS_MAX ? `${text.slice(0, ERROR_CHARACTERS_MAX)}…` : text;
}

function fieldsOf(json: string): readonly unknown[] {
  try {
    const fields: unknown = JSON.parse(json);
    return Array.isArray(fields) ? fields : [];
  } catch {
    return [];
  }
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
