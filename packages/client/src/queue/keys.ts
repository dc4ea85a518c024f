// Builds and recognizes the keys of a queue. Those of its jobs begin with its "root", `<namespace>queues/<name>/v1/`.
// This is a stored format (docs/reference/queues.md). `QUEUE_KEY` of @raftkv/base must match every key of it.
import { QUEUE_KEY } from "@raftkv/base";

export const QUEUES_PREFIX = "queues/";
const VERSION = "/v1/";
const FOLDERS = "/ordered/";
const ROOT = `${QUEUES_PREFIX}([^/]+)${VERSION}`;

/** Splits a key of a job or schedule into its namespace, its queue's name, its kind and the rest. */
export const JOB_KEY = new RegExp(
  `^(.*?)${ROOT}(claim|claimed|cron|dead|delay|due|item|job|payload)/(.+)$`,
  "s",
);
/** Matches the key of a queue without a namespace, up to the slash after the name, which it captures. */
export const PLAIN_QUEUE = new RegExp(`^${QUEUE_KEY.source}`);
/** Matches the key of a queue in any namespace, up to the end of its root or of the prefix of its items. */
export const NAMESPACED_QUEUE = new RegExp(`^.*${QUEUE_KEY.source}[^/]+/`, "s");
const TIME_STREAM = new RegExp(`^(.*)${ROOT}time$`, "s");

/**
 * The key prefixes of one queue. An "epoch" is a worker under one lease.
 * - `due/<name>`: the "entry" of a waiting, delayed or active job. Names sort by due time within a priority.
 * - `delay/<name>`: an expiring key that keeps workers from taking that entry.
 * - `job/<id>`: the name of the job's entry, or nothing for a dead job.
 * - `payload/<id>`: data that is too large for the entry.
 * - `dead/<id>`, `result/<id>`: a dead job, and a finished job that is kept.
 * - `claim/<epoch>/<number>`: the versions of entries that a worker wants to run (see claims.ts).
 * - `claimer/<epoch>`, `quota/<epoch>`: a live worker, and its rate limit.
 * - `progress/<version>`: the progress of an attempt.
 * - `cron/<name>`: a schedule.
 * - `rate/<perMs>/<window>`: a counter of a rate limit.
 * - `item/<id>`: the place of an ordered queue's item that has an id (see ordered/items.ts).
 */
export class Layout {
  readonly namespace: string;
  /** The prefix of an ordered queue's items. It lies outside the root, but within the queue's permission. */
  readonly folders: string;
  readonly claim: string;
  /** Workers up to 0.13.0 put the claims on reserved entries here. These count like those under `claim` (C17). */
  readonly claimed: string;
  readonly claimer: string;
  /** This key exists once an ordered worker has run, so that tools know the queue's kind while it is empty. */
  readonly ordered: string;
  /** This key exists while the queue is paused. It follows the claims, so that one read and one watch cover both. */
  readonly paused: string;
  readonly cron: string;
  readonly dead: string;
  readonly delay: string;
  readonly due: string;
  readonly item: string;
  readonly job: string;
  readonly payload: string;
  readonly progress: string;
  readonly quota: string;
  readonly rate: string;
  readonly result: string;
  /** The name of the stream that reveals the cluster's time. */
  readonly time: string;
  /** The keys that workers watch. The range leaves out payloads, progress, permits and results. */
  readonly watched: { readonly start: string; readonly end: string };

  /** `namespace` is only for readers that see whole keys. A namespaced client adds its prefix by itself. */
  constructor(name: string, namespace = "") {
    const root = `${namespace}${QUEUES_PREFIX}${name}${VERSION}`;
    this.namespace = namespace;
    this.folders = `${namespace}${QUEUES_PREFIX}${name}${FOLDERS}`;
    this.claim = `${root}claim/`;
    this.claimed = `${root}claimed/`;
    this.claimer = `${root}claimer/`;
    this.ordered = `${root}control/ordered`;
    this.paused = `${root}control/paused`;
    this.cron = `${root}cron/`;
    this.dead = `${root}dead/`;
    this.delay = `${root}delay/`;
    this.due = `${root}due/`;
    this.item = `${root}item/`;
    this.job = `${root}job/`;
    this.payload = `${root}payload/`;
    this.progress = `${root}progress/`;
    this.quota = `${root}quota/`;
    this.rate = `${root}rate/`;
    this.result = `${root}result/`;
    this.time = `${root}time`;
    this.watched = { start: this.claim, end: endOf(this.due) };
  }

  /** Returns the key that counts the permits of one window of a rate. */
  counter(perMs: number, window: number): string {
    return `${this.rate}${perMs}/${window}`;
  }
}

export function rootOf({ due }: Layout): string {
  return due.slice(0, -"due/".length);
}

/** Returns the first key after all keys with a prefix that ends in a slash. */
export function endOf(prefix: string): string {
  return `${prefix.slice(0, -1)}0`;
}

/** Returns the first place after `key` at which another queue may begin. `key` need not belong to a queue. */
export function nextPossibleQueue(key: Buffer): Buffer {
  const slash = key.indexOf("/", QUEUES_PREFIX.length);
  if (slash === -1) return Buffer.concat([key, Buffer.of(0)]);
  // "0" follows "/" in ASCII, so that is the first key after the folder.
  const places = PLAIN_QUEUE.test(key.toString()) ? ["0"] : [FOLDERS, VERSION, "0"];
  const starts = places.map((place) => Buffer.concat([key.subarray(0, slash), Buffer.from(place)]));
  return starts.find((start) => key.compare(start) < 0) as Buffer;
}

/** Returns the queue that owns this time stream, or null. Every queue that has had a job has such a stream. */
export function queueOfTimeStream(stream: string): Readonly<Record<"namespace" | "name", string>> | null {
  const [, namespace, name] = (stream.endsWith(`${VERSION}time`) ? TIME_STREAM.exec(stream) : null) ?? [];
  return namespace === undefined || name === undefined ? null : { namespace, name };
}
