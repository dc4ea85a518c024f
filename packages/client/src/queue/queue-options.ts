import { DEADLINE_MS_MAX, TTL_MS_MAX } from "@raftkv/protocol";
import { invalid } from "../base/invalid.js";
import { toBytes } from "../base/bytes.js";
import { OptionNames, refuseUnknownFields } from "../options/option-names.js";
import type { NamesOf } from "../options/option-names.js";
import { REQUEST_NAMES, toText } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import type { Stm } from "../recipes/stm-attempt.js";
import type { Schema } from "../model/schema.js";
import { JOB_DEFAULTS } from "./adding.js";
import { PRIORITIES } from "./extras.js";
import type { Priority } from "./extras.js";
import type { JobState } from "./observation/job-info.js";

/** The options of `client.queue`. */
export interface QueueOptions<Input = unknown, Output = Input> {
  /** Checks a job's data when the job is added, and again before a handler gets it. */
  readonly schema?: Schema<Input, Output> | undefined;
}

/** The options of a job, for `queue.add` and `queue.job`. */
export interface JobOptions {
  /**
   * The job is not added while the queue has another job with this id. By default a unique id is generated. It has 1 to
   * 256 bytes without control characters.
   */
  readonly id?: string | undefined;
  /** The time that must pass in the cluster before the job may begin, up to ten years. Defaults to 0. */
  readonly delayMs?: number | undefined;
  /** The number of attempts after which the job is dead, from 1 to 1,000,000. Defaults to 5. */
  readonly attempts?: number | undefined;
  /** The pause after the first failed attempt. Each further failure doubles it, up to an hour. Defaults to 1,000. */
  readonly backoffMs?: number | undefined;
  /** A job begins only while none of a higher priority is waiting. Defaults to "normal". */
  readonly priority?: Priority | undefined;
  /**
   * The time for which the finished job is kept, with what its handler returned. `wait` needs it. By default a finished
   * job is removed. If the result is not JSON or does not fit into a value, the cause is kept in its place, and
   * reported to `onError`.
   */
  readonly keepMs?: number | undefined;
  /**
   * The id also counts as taken while a result is kept under it. It needs `id` and `keepMs`. Defaults to false. A
   * handler may still enqueue its own successor.
   */
  readonly once?: boolean | undefined;
}

/** The times of a schedule, and the options of the jobs that it adds. */
export interface ScheduleOptions<Data = unknown> extends Omit<JobOptions, "id" | "delayMs" | "once"> {
  /** Five fields, six with the seconds in front, or a name such as `@daily`, in the syntax of Croner. */
  readonly cron: string;
  /** An IANA name such as "Europe/Oslo". Defaults to "UTC". An ambiguous abbreviation such as "BST" is refused. */
  readonly timeZone?: string | undefined;
  /** The data of every job. Defaults to null. */
  readonly data?: Data | undefined;
  /** If this is false, no job is added until the schedule's previous one is done, dead or removed. Defaults to true. */
  readonly overlap?: boolean | undefined;
}

/** The options of `queue.list`. */
export interface JobListOptions extends RequestOptions {
  /** The state whose jobs are listed. */
  readonly state: JobState;
}

/** One attempt at a job, as its handler gets it. A copy such as `{ ...job }` has neither `postpone` nor `progress`. */
export interface Job<Data = unknown> {
  /** The job's id, which is the same in every attempt. Use it to make outside effects idempotent. */
  readonly id: string;
  /** The data that the job was added with, as the queue's schema returns it. */
  readonly data: Data;
  /** The number of this attempt, starting at 1. */
  readonly attempt: number;
  /** The number of attempts that the job may have. */
  readonly attempts: number;
  /** The name of the schedule that has added this job, or null. */
  readonly schedule: string | null;
  /** The Unix time for which a schedule has added this job, or null. */
  readonly scheduledAtMs: number | null;
  /** The number of later scheduled times that had already passed when this job was added. They get no job. */
  readonly missed: number;
  /** Aborts when the job is removed, its time is up or the worker loses its lease. The attempt's writes are then discarded. */
  readonly signal: AbortSignal;
  /**
   * Makes the job wait for `delayMs` once the handler has returned. The attempt is not counted, and its writes are
   * discarded. The call does not end the handler, so write `return job.postpone(…)`. If the handler throws, the attempt
   * fails as usual.
   * @throws {RaftKvError} INVALID_ARGUMENT.
   */
  readonly postpone: (delayMs: number) => void;
  /**
   * Shows a JSON value of up to 1 KiB to `queue.get` until the attempt ends. The latest value is sent in the
   * background, at most four times a second. A value that JSON would change is dropped and reported.
   * @throws {RaftKvError} INVALID_VALUE.
   */
  readonly progress: (value: unknown) => void;
}

/** Does one job. The writes to `tx` are committed with the end of the job. The attempt fails if the handler throws. */
export type JobHandler<Data = unknown, Result = unknown> = (
  job: Job<Data>,
  tx: Stm,
) => Result | void | Promise<Result | void>;

/**
 * Receives a worker's errors. `job` names the attempt that has failed. It is null for an error of the worker itself.
 */
export type WorkerErrorListener = (
  error: unknown,
  job: { readonly id: string; readonly attempt: number; readonly isDead: boolean } | null,
) => void;

/** The options of `queue.work`. */
export interface WorkerOptions {
  /** The number of handlers that may run at once, up to 1,000. Defaults to 1. */
  readonly concurrency?: number | undefined;
  /** The TTL of the worker's lease, after which the jobs of a dead worker return to the queue. Defaults to 10. */
  readonly ttlSeconds?: number | undefined;
  /**
   * Called for each failed attempt and each failed request. The default emits the process warning `RAFTKV_JOB_FAILED`
   * or `RAFTKV_WORKER_ERROR`, and warns once a minute of a quota or an error that will pass.
   */
  readonly onError?: WorkerErrorListener | undefined;
  /**
   * An attempt that takes longer is aborted and fails with TIMEOUT, and its place is free again. By default there is no
   * limit.
   */
  readonly timeLimitMs?: number | undefined;
  /** All workers that give this rate together begin at most `max` attempts in each window of `perMs`. */
  readonly rate?: Rate | undefined;
  /** An abort closes the worker, as `close()` does. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * A limit that a queue's workers share. The windows are fixed, so twice `max` attempts can begin around the boundary of
 * two.
 */
export interface Rate {
  /** The number of attempts that may begin in one window. */
  readonly max: number;
  /** The length of a window, up to ten years. */
  readonly perMs: number;
}

/** The options of `worker.close`. */
export interface WorkerCloseOptions {
  /**
   * After this time the handlers' signals are aborted with CLOSED, and their jobs return to their places without losing
   * an attempt. `close` does not wait for the aborted handlers. By default they may finish.
   */
  readonly graceMs?: number | undefined;
}

const JOB_AND_SCHEDULE_NAMES = { attempts: true, backoffMs: true, priority: true, keepMs: true } as const;
const JOB_NAMES: NamesOf<JobOptions> = { id: true, once: true, delayMs: true, ...JOB_AND_SCHEDULE_NAMES };
const TIME_LIMIT =
  'a job\'s time limit is "timeLimitMs" of work(), whereas "timeoutMs" limits only a request';
const TIME_HINTS = new Map(["timeout", "timeLimitMs"].map((name) => [name, TIME_LIMIT]));
const OF_WORKERS = { hints: TIME_HINTS };
const OF_JOBS = {
  hints: new Map([...TIME_HINTS, ["jobId", 'did you mean "id"?'], ["runAt", 'give "delayMs"']]),
};

export const QUEUE_OPTIONS = new OptionNames<QueueOptions<unknown, unknown>>({ schema: true });
export const JOB_OPTIONS = new OptionNames<JobOptions>(JOB_NAMES, OF_JOBS);
export const ADD_OPTIONS = new OptionNames<JobOptions & RequestOptions>(
  { ...JOB_NAMES, ...REQUEST_NAMES },
  OF_JOBS,
);
export const WORKER_OPTIONS = new OptionNames<WorkerOptions>(
  { concurrency: true, ttlSeconds: true, onError: true, timeLimitMs: true, rate: true, signal: true },
  OF_WORKERS,
);
export const SCHEDULE_OPTIONS = new OptionNames<ScheduleOptions & RequestOptions>({
  cron: true,
  timeZone: true,
  data: true,
  overlap: true,
  ...JOB_AND_SCHEDULE_NAMES,
  ...REQUEST_NAMES,
});
export const LIST_OPTIONS = new OptionNames<JobListOptions>({ state: true, ...REQUEST_NAMES });

/** A shorter window would be over before its permits arrive. */
const WINDOW_MS_MIN = 100;
const NAME_BYTES_MAX = 256;
const ATTEMPTS_MAX = 1_000_000;

/** Checks a queue's name or a job's id. Both become parts of keys and are printed in lists. */
export function toName(what: string, given: string): string {
  const bytes = toBytes(what, toText(`the ${what}`, given)).length;
  if (bytes > NAME_BYTES_MAX) throw invalid(`the ${what} has ${bytes} bytes: allowed are ${NAME_BYTES_MAX}`);
  if (/\p{Cc}/u.test(given)) throw invalid(`the ${what} has a control character in it`);
  return given;
}

export function toQueueName(given: string): string {
  if (!toName("queue's name", given).includes("/")) return given;
  throw invalid(`the queue's name ${JSON.stringify(given)} must not contain a slash`);
}

function shown(value: unknown): string {
  return typeof value === "string" ? `the string ${JSON.stringify(value)}` : String(value);
}

export function toDuration(name: string, value: number, { min = 0, max = TTL_MS_MAX } = {}): number {
  if (Number.isFinite(value) && value >= min && value <= max) return Math.ceil(value);
  throw invalid(`${name} is ${shown(value)}: allowed is ${min} to ${max} milliseconds`);
}

/** Checks a duration that a timer of this process measures. */
export function toTimerMs(name: string, value: number, min: number): number {
  return toDuration(name, value, { min, max: DEADLINE_MS_MAX });
}

export function toChoice<Choice>(name: string, value: Choice, choices: readonly Choice[]): Choice {
  if (choices.includes(value)) return value;
  throw invalid(
    `${name} is ${shown(value)}: allowed are ${choices.map((choice) => JSON.stringify(choice)).join(", ")}`,
  );
}

/** Returns undefined for the default, which is not stored. */
export function toPriority(value: Priority): Priority | undefined {
  return toChoice("priority", value, PRIORITIES) === "normal" ? undefined : value;
}

/** Returns undefined if the finished job is not kept. */
export function toKeepMs(value: number): number | undefined {
  return toDuration("keepMs", value) || undefined;
}

/** Returns undefined for the default, which is not stored. */
export function toOnce({ id, keepMs, once }: JobOptions): true | undefined {
  if (!toChoice("once", once ?? false, [true, false])) return undefined;
  if (id !== undefined && toKeepMs(keepMs ?? 0) !== undefined) return true;
  throw invalid("once needs an id, and a keepMs for which that id stays taken");
}

export function toRetries({ attempts, backoffMs }: JobOptions): typeof JOB_DEFAULTS {
  return {
    attempts: toAmount("attempts", attempts ?? JOB_DEFAULTS.attempts, ATTEMPTS_MAX),
    backoffMs: toDuration("backoffMs", backoffMs ?? JOB_DEFAULTS.backoffMs),
  };
}

/** Returns the same rate as a whole number of attempts in a window that is long enough. */
export function toRate(given: Rate): Rate {
  if (typeof given !== "object") throw invalid(`rate is ${shown(given)}: { max, perMs } is expected`);
  refuseUnknownFields("rate", given, ["max", "perMs"]);
  const max = toPositive("rate.max", given.max);
  const perMs = toPositive("rate.perMs", inMs(given.perMs));
  const mergedWindows = Math.ceil(WINDOW_MS_MIN / perMs);
  const wholeMax = Math.max(1, Math.floor(max * mergedWindows));
  // Rounding a small `max` is made up for by scaling the window. A large one, such as 333.3 a day, keeps its window,
  // which would otherwise drift away from midnight.
  const scale = wholeMax >= 10 ? mergedWindows : wholeMax / max;
  return { max: wholeMax, perMs: Math.min(Math.ceil(perMs * scale), TTL_MS_MAX) };
}

/** Converts a text such as "1.5m", or Infinity, to milliseconds. Any other value is left for the caller to check. */
function inMs(perMs: unknown): unknown {
  const [, count, unit] = (typeof perMs === "string" && /^([\d.]+) ?(ms|s|m|h|d)$/.exec(perMs.trim())) || [];
  if (unit === undefined) return perMs === Infinity ? TTL_MS_MAX : perMs;
  return Number(count) * ({ s: 1e3, m: 6e4, h: 36e5, d: 864e5 }[unit] ?? 1);
}

/** Takes a number's text too, as it comes from an environment variable. */
function toPositive(name: string, value: unknown): number {
  const number = ["number", "string", "bigint"].includes(typeof value) ? Number(value) : NaN;
  if (number > 0 && number < Infinity) return number;
  throw invalid(`${name} is ${shown(value)}: allowed is a number above 0`);
}

export function toAmount(name: string, value: number, max: number): number {
  if (Number.isInteger(value) && value >= 1 && value <= max) return value;
  throw invalid(`${name} is ${shown(value)}: allowed is a whole number from 1 to ${max}`);
}
