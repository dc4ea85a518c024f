// The messages about jobs on `diagnostics_channel`, which docs/reference/queues.md describes.
import { channel } from "node:diagnostics_channel";
import type { Channel } from "node:diagnostics_channel";
import type { Job } from "../queue-options.js";

const TRACE_CHARACTERS_MAX = 1_024;

/** How an attempt at a job has ended. After "failed" the job has attempts left, and after "dead" it has none. */
export type JobOutcome = "done" | "failed" | "dead" | "postponed" | "interrupted";

/** The message of the diagnostics channel `raftkv:job:add`, which `add()` and `job()` publish. */
export interface JobAddMessage {
  /** The queue's name. */
  readonly queue: string;
  /** A subscriber puts the fields of a trace context here, and the job carries up to 1,024 characters of them. */
  readonly trace: Record<string, string>;
}

/**
 * The message of the diagnostics channels `raftkv:job:start` and `raftkv:job:end`, which surround an attempt and its
 * commit. Both get the same object.
 */
export interface JobAttemptMessage extends Pick<Job, "id" | "attempt"> {
  /** The queue's name. */
  readonly queue: string;
  /** The trace context that the job was added with. */
  readonly trace: Readonly<Record<string, string>>;
  /** The worker calls the handler through this function, which a subscriber may replace to set an async context. */
  around: (handler: () => unknown) => unknown;
  /** How the attempt has ended. It is null at the start. */
  outcome: JobOutcome | null;
  /** Set at the end if the attempt has failed. */
  error: unknown;
}

const ADD = channel("raftkv:job:add");
export const JOB_START: Channel = channel("raftkv:job:start");
export const JOB_END: Channel = channel("raftkv:job:end");

/** Asks the subscribers for the trace context of the code that is adding a job. */
export function currentTrace(queue: string): Record<string, string> | undefined {
  if (!ADD.hasSubscribers) return undefined;
  const message: JobAddMessage = { queue, trace: {} };
  ADD.publish(message);
  let remaining = TRACE_CHARACTERS_MAX;
  // Every worker reads every entry, so a field that does not fit is left out.
  const fields = Object.entries(message.trace).filter(([name, value]) => {
    if (typeof value !== "string" || name.length + value.length > remaining) return false;
    remaining -= name.length + value.length;
    return true;
  });
  return fields.length === 0 ? undefined : Object.fromEntries(fields);
}
