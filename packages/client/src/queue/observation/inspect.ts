// Lists queues, and computes a queue's counts and status. Each unfinished job has an "entry", a key under `due` whose
// name begins with its due time. The entries of one priority form a "line". layout.ts describes all keys.
import type { RaftKvError } from "@raftkv/protocol";
import type { KeyValue } from "../../model/key-value.js";
import { REQUEST_OPTIONS } from "../../options/options.js";
import type { GetOptions, RequestOptions } from "../../options/options.js";
import { requestOptionsOf } from "../../recipes/recipe-client.js";
import { Claims, readVersions } from "../claims.js";
import { refreshWithin } from "../clock.js";
import { pages, prefixed } from "../context.js";
import type { QueueClient, QueueContext, QueueReader } from "../context.js";
import { PLAIN_QUEUE, QUEUES_PREFIX, endOf, nextPossibleQueue } from "../keys.js";
import { dueMsOf, dueText, nameOf } from "../layout.js";
import type { Layout } from "../layout.js";
import { LINES, readyAtMsOf } from "../lines.js";
import { backlogsWithJobs } from "../ordered/backlogs.js";

/**
 * The number of jobs in each state. In an ordered queue these count items, and all items behind the first of their key
 * are waiting.
 */
export interface QueueCounts {
  /** The jobs that are due and have no worker yet. */
  readonly waiting: number;
  /** The jobs whose delay or backoff has not passed. */
  readonly delayed: number;
  /** The jobs that a worker has claimed. */
  readonly active: number;
  /** The jobs that have failed for good, and stay until you retry or remove them. */
  readonly dead: number;
}

/** A job that has failed for good, from `queue.dead`. */
export interface DeadJob {
  /** The id, which `retry` and `remove` take. */
  readonly id: string;
  /** The number of attempts that were made. */
  readonly attempts: number;
  /** The error of the last attempt, with its causes. */
  readonly error: string;
  /** The Unix time at which the job died. */
  readonly diedAtMs: number;
  /** The schema has not checked this data, since it may be what the job died of. It is undefined if it is not JSON. */
  readonly data: unknown;
}

/** The counts of a queue and the state of its workers, from `queue.status`. */
export interface QueueStatus extends QueueCounts {
  /** The finished jobs that are kept for their `keepMs`. */
  readonly done: number;
  /** Whether `pause` is in effect. */
  readonly paused: boolean;
  /** The time for which the oldest waiting job has been due, or 0 if none is waiting. */
  readonly oldestWaitingMs: number;
  /** The number of workers whose lease is alive. */
  readonly workers: number;
  /** This is present for an ordered queue that has items, or has had a worker. */
  readonly ordered?: true;
  /** This is present while jobs wait and every worker's rate is used up. `untilMs` is the Unix time of the next window. */
  readonly heldByRate?: { readonly max: number; readonly perMs: number; readonly untilMs: number };
}

const NAMES_PAGE = 256;

/** Lists the queues' names. It reads one key of each queue, and then jumps past that queue's other keys. */
export async function* listQueues(
  client: QueueClient,
  given: RequestOptions,
): AsyncGenerator<string, void, undefined> {
  REQUEST_OPTIONS.check("queues", given);
  const options = { ...requestOptionsOf(given), limit: 1, keysOnly: true };
  const end = endOf(QUEUES_PREFIX);
  let start: Buffer = Buffer.from(QUEUES_PREFIX);
  for (;;) {
    const [first] = (await client.getRange({ start, end }, options)).entries;
    if (first === undefined) return;
    const key = Buffer.from(first.key);
    const name = PLAIN_QUEUE.exec(key.toString())?.[1];
    if (name !== undefined && !/\p{Cc}/u.test(name)) yield name;
    start = nextPossibleQueue(key);
  }
}

/**
 * Returns the time that separates waiting from delayed jobs. It is this machine's own if the cluster takes no write, for
 * example from a user who may only read.
 */
export async function timeOf(context: QueueContext, options: RequestOptions): Promise<number> {
  const { client, clock, layout } = context;
  if (clock.isFresh) return clock.latestMs;
  const { entries } = await client.getRange({ prefix: layout.due }, { ...options, limit: 1 });
  // Reading the time is a write, which must not create a queue that does not exist.
  if (entries.length === 0) return Date.now();
  try {
    await refreshWithin(clock, options);
    return clock.latestMs;
  } catch (error) {
    const { code } = error as Partial<RaftKvError>;
    if (["PERMISSION_DENIED", "NO_SPACE", "TOO_LARGE", "QUOTA_EXCEEDED"].includes(code ?? ""))
      return Date.now();
    throw error;
  }
}

export async function countJobs(
  reader: QueueReader,
  claims: Claims,
  nowMs: number,
  options: RequestOptions,
): Promise<{ counts: QueueCounts; items: ItemTally }> {
  const atRevision = { ...options, revision: claims.revision };
  const ranges = countedRanges(reader.layout, nowMs);
  const [counts, active, items] = await Promise.all([
    Promise.all(ranges.map(({ start, end }) => reader.client.count({ start, end }, atRevision))),
    readVersions(reader, claims.heldByLiveEpochs(), atRevision),
    tallyItems(reader, claims, nowMs, atRevision),
  ]);
  const total = (kind: string): number =>
    counts.filter((_, at) => ranges[at]?.kind === kind).reduce((sum, count) => sum + count, 0);
  // A worker's clock may be a little ahead of this one, so a job that seems not to be due may be claimed already.
  const activeNotDue = active.filter(({ name }) => dueMsOf(name) > nowMs).length;
  const activeDue = active.length - activeNotDue;
  const waiting = Math.max(0, total("due") - total("held") - activeDue) + items.behind;
  const delayed = total("later") + total("held") - activeNotDue;
  return { counts: { waiting, delayed, active: active.length, dead: total("dead") + items.stopped }, items };
}

/** What the items of an ordered queue add to the counts of its jobs, each of which stands for a key's first item. */
interface ItemTally {
  keys: number;
  behind: number;
  stopped: number;
  oldestWaiting: KeyValue<string> | undefined;
}

async function tallyItems(reader: QueueReader, claims: Claims, nowMs: number, atRevision: GetOptions) {
  const tally: ItemTally = { keys: 0, behind: 0, stopped: 0, oldestWaiting: undefined };
  const activeNames = new Set(claims.heldByLiveEpochs().map(nameOf));
  for await (const page of backlogsWithJobs(reader, atRevision))
    for (const { front, items, name } of page) {
      tally.keys += 1;
      tally.behind += items - 1;
      if (name === undefined) tally.stopped += 1;
      const isFirstWaiting = name && dueMsOf(name) <= nowMs && !activeNames.has(name);
      const oldest = front[isFirstWaiting ? 0 : 1];
      if (oldest && oldest.modRevision < (tally.oldestWaiting?.modRevision ?? Infinity))
        tally.oldestWaiting = oldest;
    }
  return tally;
}

/** A key's last change keeps its time after a compaction, so items need not store one. */
async function addedAtMs(
  { client }: QueueReader,
  { key, modRevision }: KeyValue<string>,
  options: RequestOptions,
) {
  const { entries } = await client.history(key, { ...options, toRevision: modRevision, limit: 1 });
  return entries[0]?.time?.getTime() ?? Infinity;
}

/**
 * Returns the key ranges to count: the "dead" jobs, and three kinds for each line. Those are the entries whose time has
 * come ("due"), the "later" entries, and the keys under `delay` that still block a due entry ("held").
 */
export function countedRanges({ dead, delay, due }: Layout, nowMs: number) {
  const next = dueText(nowMs + 1);
  const lineRanges = LINES.flatMap(({ end, start }) => [
    { kind: "due", start: due + start, end: due + start + next },
    { kind: "later", start: due + start + next, end: due + end },
    { kind: "held", start: delay + start, end: delay + start + next },
  ]);
  return [{ kind: "dead", ...prefixed(dead) }, ...lineRanges];
}

export async function readStatus(
  reader: QueueReader,
  nowMs: number,
  options: RequestOptions,
): Promise<QueueStatus> {
  const claims = await Claims.read(reader, options);
  const atRevision = { ...options, revision: claims.revision };
  const [{ counts, items }, done, ...readyAtMs] = await Promise.all([
    countJobs(reader, claims, nowMs, options),
    reader.client.count(prefixed(reader.layout.result), atRevision),
    // Entries with the due time 0 sort first but may be newer than the rest, so the two groups are searched separately.
    ...LINES.flatMap(({ start }) => [
      firstReadyAtMs(reader, claims, [start, start + dueText(1)], atRevision),
      firstReadyAtMs(reader, claims, [start + dueText(1), start + dueText(nowMs + 1)], atRevision),
    ]),
  ]);
  const { isPaused: paused, workers } = claims;
  if (items.oldestWaiting) readyAtMs.push(await addedAtMs(reader, items.oldestWaiting, options));
  const oldestWaitingMs = Math.max(0, nowMs - Math.min(...readyAtMs));
  const kind = claims.isOrdered || items.keys > 0 ? { ordered: true as const } : {};
  const status = { ...counts, done, paused, oldestWaitingMs, workers, ...kind };
  const heldByRate =
    counts.waiting === 0 ? undefined : await exhaustedRate(reader, workers, nowMs, atRevision);
  return heldByRate === undefined ? status : { ...status, heldByRate };
}

/**
 * If every worker's rate limit is used up, returns the limit whose window ends first. A worker with a limit has a key
 * under `quota` with the value "max/perMs", so fewer keys than workers mean that one has no limit.
 */
async function exhaustedRate(
  { client, layout }: QueueReader,
  workers: number,
  nowMs: number,
  atRevision: GetOptions,
): Promise<QueueStatus["heldByRate"]> {
  const { entries } = await client.getRange(prefixed(layout.quota), atRevision);
  if (entries.length < workers) return undefined;
  let firstToEnd: QueueStatus["heldByRate"];
  for (const rate of new Set(entries.map((kv) => kv.text()))) {
    const [max = 0, perMs = 0] = rate.split("/").map(Number);
    const window = Math.floor(nowMs / perMs);
    const counter = await client.get(layout.counter(perMs, window), atRevision);
    if (counter === null || Number(counter.text()) < max) return undefined;
    const untilMs = (window + 1) * perMs;
    if (untilMs < (firstToEnd?.untilMs ?? Infinity)) firstToEnd = { max, perMs, untilMs };
  }
  return firstToEnd;
}

/**
 * Returns the time since which the first waiting entry between two names is due, or Infinity if there is none. An entry
 * waits unless a key under `delay` blocks it, or a live "epoch" (a worker under one lease) has claimed it.
 */
async function firstReadyAtMs(
  { client, layout: { delay, due } }: QueueReader,
  claims: Claims,
  [from, to]: readonly [string, string],
  atRevision: GetOptions,
): Promise<number> {
  const names = { ...atRevision, keysOnly: true };
  const range = { start: due + from, end: due + to };
  for await (const { entries } of pages(client, range, { ...names, limit: NAMES_PAGE })) {
    const unclaimedNames = entries.flatMap(({ key, modRevision }) => {
      const name = key.slice(due.length);
      return claims.isAlive(claims.holderOf(`${name} ${modRevision}`)?.epoch ?? "") ? [] : [name];
    });
    if (unclaimedNames.length === 0) continue;
    const delays = await client.getRange(
      { start: delay + unclaimedNames[0], end: `${delay}${unclaimedNames.at(-1)}\0` },
      names,
    );
    const delayKeys = new Set(delays.entries.map(({ key }) => key));
    const first = unclaimedNames.find((name) => !delayKeys.has(delay + name));
    if (first !== undefined) return readyAtMsOf(first);
  }
  return Infinity;
}
