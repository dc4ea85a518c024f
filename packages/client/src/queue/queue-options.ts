import { TTL_MS_MAX } from "@raftkv/protocol";
import { invalid } from "../base/invalid.js";
import { toBytes } from "../base/bytes.js";
import { OptionNames } from "../options/option-names.js";
import type { NamesOf } from "../options/option-names.js";
import { REQUEST_NAMES, toText } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import type { Stm } from "../recipes/stm-attempt.js";
import type { Schema } from "../model/schema.js";

export interface QueueOptions<Input = unknown, Output = Input> {
  /** Checks a job's data when the job is added, and again before a handler gets it. */
  readonly schema?: Schema<Input, Output> | undefined;
}

export interface JobOptions {
  /** The job is not added while the queue has another job with this id. By default a unique id is generated. */
  readonly id?: string | undefined;
  /** The time that must pass in the cluster before the job may begin. Defaults to 0. */
  readonly delayMs?: number | undefined;
  /** The number of attempts after which the job is dead. Defaults to 5. */
  readonly attempts?: number | undefined;
  /** The pause after the first failed attempt. Each further failure doubles it, up to an hour. Defaults to 1,000. */
  readonly backoffMs?: number | undefined;
}

export interface Job<Data = unknown> {
  readonly id: string;
  readonly data: Data;
  /** The number of this attempt, starting at 1. */
  readonly attempt: number;
  /** The number of attempts that the job may have. */
  readonly attempts: number;
  /** Aborts when the job is removed or the worker loses its lease. The attempt's writes are then discarded. */
  readonly signal: AbortSignal;
}

/** Does one job. The writes to `tx` are committed with the end of the job. The attempt fails if the handler throws. */
export type JobHandler<Data = unknown> = (job: Job<Data>, tx: Stm) => unknown;

/** `job` names the attempt that has failed. It is null for an error of the worker itself. */
export type WorkerErrorListener = (
  error: unknown,
  job: { readonly id: string; readonly attempt: number; readonly isDead: boolean } | null,
) => void;

export interface WorkerOptions {
  /** The number of handlers that may run at once, up to 1,000. Defaults to 1. */
  readonly concurrency?: number | undefined;
  /** The TTL of the worker's lease, after which the jobs of a dead worker return to the queue. Defaults to 10. */
  readonly ttlSeconds?: number | undefined;
  /** Called for each failed attempt and each failed request. The default emits a process warning. */
  readonly onError?: WorkerErrorListener | undefined;
}

const JOB_NAMES: NamesOf<JobOptions> = { id: true, delayMs: true, attempts: true, backoffMs: true };
export const QUEUE_OPTIONS = new OptionNames<QueueOptions<unknown, unknown>>({ schema: true });
export const JOB_OPTIONS = new OptionNames<JobOptions>(JOB_NAMES);
export const ADD_OPTIONS = new OptionNames<JobOptions & RequestOptions>({ ...JOB_NAMES, ...REQUEST_NAMES });
export const WORKER_OPTIONS = new OptionNames<WorkerOptions>({
  concurrency: true,
  ttlSeconds: true,
  onError: true,
});

const NAME_BYTES_MAX = 256;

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

export function toDuration(name: string, value: number): number {
  if (Number.isFinite(value) && value >= 0 && value <= TTL_MS_MAX) return Math.ceil(value);
  throw invalid(`${name} is ${shown(value)}: allowed is 0 to ${TTL_MS_MAX} milliseconds`);
}

export function toAmount(name: string, value: number, max: number): number {
  if (Number.isInteger(value) && value >= 1 && value <= max) return value;
  throw invalid(`${name} is ${shown(value)}: allowed is a whole number from 1 to ${max}`);
}
