// A schedule is one key under `cron`, which holds its next time and the job to add. The transaction that adds the job
// also moves that time on, provided that the key is unchanged. A time is therefore neither lost nor used twice (C19).
import { invalid } from "../base/invalid.js";
import { asBuffer } from "../base/key-value-forms.js";
import { compare, put } from "../model/operations.js";
import type { RequestOptions } from "../options/options.js";
import { refreshWithin } from "./clock.js";
import { pages, prefixed } from "./context.js";
import type { QueueContext, QueueReader } from "./context.js";
import type { CronTimes } from "./cron.js";
import { parsed } from "./job-info.js";
import { decodeJob } from "./layout.js";

export interface Schedule {
  readonly name: string;
  readonly cron: string;
  readonly timeZone: string;
  /** The Unix time of the next job. It is in the past while no worker runs, and null if the expression has ended. */
  readonly nextAtMs: number | null;
  readonly data: unknown;
}

export interface StoredSchedule extends Pick<Schedule, "cron" | "timeZone" | "nextAtMs"> {
  /** The job, in the form of an entry's value. */
  readonly job: Uint8Array;
  /** This is set if the expression has changed while `nextAtMs` was due. */
  readonly earlier?: Earlier | undefined;
}

/** The number of times after `nextAtMs` that earlier expressions had, and the time up to which those held. */
type Earlier = readonly [missed: number, untilMs: number];

const PAGE = 128;

export function encodeSchedule({ cron, earlier, job, nextAtMs, timeZone }: StoredSchedule): Uint8Array {
  const fields = [cron, timeZone, nextAtMs, ...(earlier ?? [])];
  return Buffer.concat([Buffer.from(`${JSON.stringify(fields)}\n`), job]);
}

/** A value that another program has damaged gives a schedule that is due and has no valid expression. */
export function decodeSchedule(value: Uint8Array): StoredSchedule {
  const end = value.indexOf(0x0a);
  const fields = parsed(value.subarray(0, end));
  const [cron, timeZone, nextAtMs, missed, untilMs] = Array.isArray(fields) ? (fields as unknown[]) : [];
  const job = value.subarray(end + 1);
  const isTime = nextAtMs === null || Number.isSafeInteger(nextAtMs);
  if (typeof cron !== "string" || typeof timeZone !== "string" || !isTime)
    return { cron: "", timeZone: "UTC", nextAtMs: 0, job };
  const earlier = [missed, untilMs].every(Number.isSafeInteger) ? ([missed, untilMs] as Earlier) : undefined;
  return { cron, timeZone, nextAtMs: nextAtMs as number | null, job, earlier };
}

/** @throws {RaftKvError} INVALID_ARGUMENT. */
export async function timesOf(schedule: Pick<Schedule, "cron" | "timeZone">): Promise<CronTimes> {
  const { CronTimes } = await import("./cron.js");
  return new CronTimes(schedule);
}

/** Counts the times that have passed since a due schedule's `nextAtMs`, and returns the first one after them. */
export async function missedOf(schedule: StoredSchedule, nowMs: number): ReturnType<CronTimes["since"]> {
  const [missed, sinceMs] = schedule.earlier ?? [0, schedule.nextAtMs ?? 0];
  return (await timesOf(schedule)).since(sinceMs, nowMs, missed);
}

/** An expression that this machine cannot read must not keep its schedule from being replaced. */
async function earlierOf(schedule: StoredSchedule, nowMs: number): Promise<Earlier> {
  const { missed } = await missedOf(schedule, nowMs).catch(() => ({ missed: 0 }));
  return [missed, nowMs];
}

/** Resolves with false, having changed nothing, if the schedule exists as it is wanted. */
export async function declareSchedule(
  context: QueueContext,
  name: string,
  wanted: Omit<StoredSchedule, "nextAtMs">,
  options: RequestOptions,
): Promise<boolean> {
  const { client, clock, layout } = context;
  const [key, times] = [layout.cron + name, await timesOf(wanted)];
  for (;;) {
    const kv = await client.get(key, options);
    const old = kv === null ? null : decodeSchedule(kv.value);
    const hasSameTimes = old?.cron === wanted.cron && old.timeZone === wanted.timeZone;
    if (hasSameTimes && asBuffer(old.job).equals(wanted.job)) return false;
    await refreshWithin(clock, options);
    const [nowMs, oldAtMs] = [clock.latestMs, old?.nextAtMs ?? Infinity];
    // A time that is due stays, or a deployment would skip the run that no worker has begun yet.
    const isKept = old !== null && (hasSameTimes || (oldAtMs > 0 && oldAtMs <= nowMs));
    const nextAtMs = isKept ? old.nextAtMs : times.after(nowMs);
    if (nextAtMs === null && !isKept)
      throw invalid(`the schedule ${JSON.stringify(wanted.cron)} has no time in the future`);
    const earlier = !isKept ? undefined : hasSameTimes ? old.earlier : await earlierOf(old, nowMs);
    const { succeeded } = await client
      .txn()
      .if(compare(key).modRevision.equals(kv?.modRevision ?? 0))
      .then(put(key, encodeSchedule({ ...wanted, nextAtMs, earlier })))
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
      yield {
        name: key.slice(layout.cron.length),
        cron,
        timeZone,
        nextAtMs,
        data: parsed(decodeJob(job).data),
      };
    }
}
