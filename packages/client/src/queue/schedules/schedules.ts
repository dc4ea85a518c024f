// A schedule is one key under `cron`, which holds its next time and a template of the job to add. The transaction that
// adds the job also advances that time, provided that the key is unchanged. A time is therefore neither lost nor used
// twice (C19).
import { invalid } from "../../base/invalid.js";
import { asBuffer } from "../../base/key-value-forms.js";
import { compare, put } from "../../model/operations.js";
import type { RequestOptions } from "../../options/options.js";
import type { Calendar } from "./calendar.js";
import { refreshWithin } from "../clock.js";
import { pages, prefixed } from "../context.js";
import type { QueueContext, QueueReader } from "../context.js";
import type { CronTimes } from "./cron.js";
import { parsed } from "../context.js";
import { decodeJob } from "../layout.js";

/** A schedule of a queue, from `queue.schedules`. */
export interface Schedule {
  /** The name that it was declared with. */
  readonly name: string;
  /** Its cron expression. */
  readonly cron: string;
  /** The IANA time zone of that expression. */
  readonly timeZone: string;
  /** The Unix time of the next job. It is in the past while no worker runs, and null if the expression has ended. */
  readonly nextAtMs: number | null;
  /** The data of every job that it adds. */
  readonly data: unknown;
  /** This is present if the schedule was declared with it. */
  readonly overlap?: false;
}

export interface StoredSchedule extends Pick<Schedule, "cron" | "timeZone" | "nextAtMs"> {
  /** The job, in the form of an entry's value. */
  readonly job: Uint8Array;
  /** This is set if the expression has changed while `nextAtMs` was due. */
  readonly earlier?: Earlier | undefined;
  /** The id of the last job, for which a schedule with `overlap: false` waits. */
  readonly lastId?: string | undefined;
}

/**
 * The number of times after `nextAtMs` that were missed under replaced expressions, and the time of the last
 * replacement. The current expression counts only from then on.
 */
type Earlier = readonly [missed: number, untilMs: number];

const PAGE = 128;
const NEWLINE = 0x0a;
/** The `nextAtMs` of a schedule whose value cannot be read. */
const DAMAGED_AT_MS = 0;

/**
 * Encodes `[cron, timeZone, nextAtMs, missed, untilMs, lastId]` as JSON, followed by a newline and the job. Missing
 * fields are left out at the end of the array, and are null before a `lastId`.
 */
export function encodeSchedule({
  cron,
  earlier,
  job,
  lastId,
  nextAtMs,
  timeZone,
}: StoredSchedule): Uint8Array {
  const fields = [cron, timeZone, nextAtMs, ...(earlier ?? [])];
  if (lastId !== undefined) fields[5] = lastId;
  return Buffer.concat([Buffer.from(`${JSON.stringify(fields)}\n`), job]);
}

/** A value that another program has damaged gives a schedule that is due and has no valid expression. */
export function decodeSchedule(value: Uint8Array): StoredSchedule {
  const end = value.indexOf(NEWLINE);
  const fields = parsed(value.subarray(0, end));
  const [cron, timeZone, nextAtMs, missed, untilMs, id] = Array.isArray(fields) ? (fields as unknown[]) : [];
  const job = value.subarray(end + 1);
  const isTime = nextAtMs === null || Number.isSafeInteger(nextAtMs);
  if (typeof cron !== "string" || typeof timeZone !== "string" || !isTime)
    return { cron: "", timeZone: "UTC", nextAtMs: DAMAGED_AT_MS, job };
  const earlier = [missed, untilMs].every(Number.isSafeInteger) ? ([missed, untilMs] as Earlier) : undefined;
  const lastId = typeof id === "string" ? id : undefined;
  return { cron, timeZone, nextAtMs: nextAtMs as number | null, job, earlier, lastId };
}

/**
 * Returns a warning if a "?" suggests that the expression was written for AWS or Quartz, where it would mean other
 * times than here. Returns null otherwise.
 */
export function doubtAbout(cron: string): string | null {
  const fields = cron.trim().split(/\s+/);
  const isNumeric = (weekday = ""): boolean => /(?:^|[,-])\d/.test(weekday);
  const numbering = "the weekday 1 is Monday here, not Sunday: write weekdays as names, such as MON";
  if (fields.length < 6) {
    const [, , day, , weekday] = fields;
    return day === "?" && isNumeric(weekday) ? `looks like one of AWS, but ${numbering}` : null;
  }
  const [, , hour, day, month, weekday] = fields;
  if (hour === "?" || month === "?")
    return "looks like one of AWS, but six fields begin with the second here: leave out the year, and write weekdays as names";
  return day === "?" && isNumeric(weekday) ? `looks like one of Quartz, but ${numbering}` : null;
}

/** Counts the times that have passed since a due schedule's `nextAtMs`, and returns the first one after them. */
export function missedOf(
  calendar: Calendar,
  schedule: StoredSchedule,
  nowMs: () => number,
): ReturnType<CronTimes["since"]> {
  const [missedEarlier, sinceMs] = schedule.earlier ?? [0, schedule.nextAtMs ?? 0];
  return calendar.use(schedule, (times) => times.since(sinceMs, nowMs(), missedEarlier));
}

/**
 * Counts the times missed under an expression that is being replaced. An unreadable one counts none, so that it can
 * still be replaced.
 */
async function earlierOf(calendar: Calendar, schedule: StoredSchedule, nowMs: number): Promise<Earlier> {
  const { missed } = await missedOf(calendar, schedule, () => nowMs).catch(() => ({ missed: 0 }));
  return [missed, nowMs];
}

/** Creates or updates a schedule. Resolves with false, having written nothing, if it is already as wanted. */
export async function declareSchedule(
  context: QueueContext,
  name: string,
  declaration: Omit<StoredSchedule, "nextAtMs">,
  options: RequestOptions,
): Promise<boolean> {
  const { calendar, client, clock, layout } = context;
  const key = layout.cron + name;
  // A bad expression is refused before anything is sent.
  await calendar.after(declaration, Date.now());
  for (;;) {
    const kv = await client.get(key, options);
    const oldSchedule = kv === null ? null : decodeSchedule(kv.value);
    const hasSameTimes =
      oldSchedule?.cron === declaration.cron && oldSchedule.timeZone === declaration.timeZone;
    if (hasSameTimes && asBuffer(oldSchedule.job).equals(declaration.job)) return false;
    await refreshWithin(clock, options);
    const nowMs = clock.latestMs;
    const oldAtMs = oldSchedule?.nextAtMs ?? null;
    const isDue = oldAtMs !== null && oldAtMs > DAMAGED_AT_MS && oldAtMs <= nowMs;
    let nextAtMs: number | null;
    let earlier: Earlier | undefined;
    if (hasSameTimes) {
      nextAtMs = oldSchedule.nextAtMs;
      earlier = oldSchedule.earlier;
    } else if (oldSchedule !== null && isDue) {
      // A time that is already due is kept. Otherwise a deployment would skip a run that no worker has begun yet.
      nextAtMs = oldSchedule.nextAtMs;
      earlier = await earlierOf(calendar, oldSchedule, nowMs);
    } else {
      nextAtMs = await calendar.after(declaration, nowMs);
      if (nextAtMs === null)
        throw invalid(`the schedule ${JSON.stringify(declaration.cron)} has no time in the future`);
    }
    const { succeeded } = await client
      .txn()
      .if(compare(key).modRevision.equals(kv?.modRevision ?? 0))
      .then(put(key, encodeSchedule({ ...declaration, nextAtMs, earlier, lastId: oldSchedule?.lastId })))
      .commit(options);
    if (succeeded) return true;
  }
}

export async function* listSchedules(
  { client, layout }: QueueReader,
  options: RequestOptions,
): AsyncGenerator<Schedule> {
  for await (const { entries } of pages(client, prefixed(layout.cron), { ...options, limit: PAGE }))
    for (const { key, value } of entries) {
      const { cron, job, nextAtMs, timeZone } = decodeSchedule(value);
      const { data, extras } = decodeJob(job);
      yield {
        name: key.slice(layout.cron.length),
        cron,
        timeZone,
        nextAtMs,
        data: parsed(data),
        ...(extras?.overlap === false && { overlap: false }),
      };
    }
}
