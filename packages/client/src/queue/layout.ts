// The keys and values of a queue. This is a stored format, which docs/reference/queues.md describes.
import { RaftKvError } from "@raftkv/protocol";
import { asBuffer } from "../key-value-forms.js";

export const QUEUES_PREFIX = "queues/";
const VERSION = "v1";

const DUE_DIGITS = 15;
const ORDER_DIGITS = 12;
const PLACE = `\\d{${DUE_DIGITS}}-[0-9a-z]{${ORDER_DIGITS}}`;
const WHOLE_PLACE = new RegExp(`^${PLACE}$`);
const ENTRY = new RegExp(`^${PLACE}/([!-~]+)$`);
const NEWLINE = 0x0a;
const ERROR_CHARACTERS_MAX = 2_000;

/**
 * The key prefixes of one queue. A job's id follows `job` and `dead`, and its entry follows the others. An entry is the
 * job's place and id, and a place is the time at which the job is due with a number that orders equal times.
 */
export class Layout {
  readonly job: string;
  readonly due: string;
  readonly claim: string;
  readonly delay: string;
  readonly dead: string;
  /** The name of the stream that reveals the cluster's time. */
  readonly time: string;
  /** The keys that workers watch. The range leaves out the jobs' data. */
  readonly watched: { readonly start: string; readonly end: string };

  constructor(name: string) {
    const root = `${QUEUES_PREFIX}${name}/${VERSION}/`;
    this.job = `${root}job/`;
    this.due = `${root}due/`;
    this.claim = `${root}claim/`;
    this.delay = `${root}delay/`;
    this.dead = `${root}dead/`;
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

export function placeOf(dueMs: number, order: number): string {
  return `${dueText(dueMs)}-${order.toString(36).padStart(ORDER_DIGITS, "0")}`;
}

/** The id is escaped to ASCII, so that JavaScript sorts entries in the same order as the cluster. */
export function entryOf(place: string, id: string): string {
  return `${place}/${encodeURIComponent(id)}`;
}

/** Returns null if the text is not an entry. */
export function idOf(entry: string): string | null {
  const escaped = ENTRY.exec(entry)?.[1];
  try {
    return escaped === undefined ? null : decodeURIComponent(escaped);
  } catch {
    return null;
  }
}

export function dueMsOf(entry: string): number {
  return Number(entry.slice(0, DUE_DIGITS)) || 0;
}

export interface JobHeader {
  readonly place: string;
  readonly attempts: number;
  readonly backoffMs: number;
  /** The error of the last attempt that failed. */
  readonly error: string | null;
}

export interface StoredJob {
  readonly header: JobHeader;
  /** The job's data as JSON. */
  readonly data: Uint8Array;
}

export function encodeJob({ header, data }: StoredJob): Uint8Array {
  return Buffer.concat([Buffer.from(`${JSON.stringify(header)}\n`), data]);
}

/** Returns null if the value is not a job. */
export function decodeJob(value: Uint8Array): StoredJob | null {
  const end = value.indexOf(NEWLINE);
  if (end === -1) return null;
  const { place, attempts, backoffMs, error } = fieldsOf(value.subarray(0, end));
  if (typeof place !== "string" || !WHOLE_PLACE.test(place)) return null;
  if (!isCount(attempts) || !isCount(backoffMs)) return null;
  const header = { place, attempts, backoffMs, error: typeof error === "string" ? error : null };
  return { header, data: value.subarray(end + 1) };
}

export function damagedJob(id: string): RaftKvError {
  return new RaftKvError("INVALID_VALUE", `the key of the job ${JSON.stringify(id)} does not hold a job`);
}

/** The value of a key under `dead`. */
export interface Death {
  /** The number of attempts that were made. */
  readonly attempts: number;
  readonly error: string;
  readonly diedAtMs: number;
}

export function decodeDeath(value: Uint8Array): Death {
  const { attempts, error, diedAtMs } = fieldsOf(value);
  return {
    attempts: isCount(attempts) ? attempts : 0,
    error: typeof error === "string" ? error : "the stored error is unreadable",
    diedAtMs: isCount(diedAtMs) ? diedAtMs : 0,
  };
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

function fieldsOf(json: Uint8Array): Readonly<Record<string, unknown>> {
  try {
    return Object(JSON.parse(asBuffer(json).toString())) as Record<string, unknown>;
  } catch {
    return {};
  }
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
