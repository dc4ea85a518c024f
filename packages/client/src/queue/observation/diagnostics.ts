// The messages about jobs on `diagnostics_channel`, which docs/reference/queues.md describes.
import { channel } from "node:diagnostics_channel";
import type { Channel } from "node:diagnostics_channel";
import type { Job } from "../queue-options.js";

const TRACE_CHARACTERS_MAX = 1_024;

export type JobOutcome = "done" | "failed" | "dead" | "postponed" | "interrupted";

/** The message of `raftkv:job:add`. */
export interface JobAddMessage {
  readonly queue: string;
  /** A subscriber puts the fields of a trace context here, and the job carries them. */
  readonly trace: Record<string, string>;
}

/** The message of `raftkv:job:start` and `raftkv:job:end`. Both get the same object for one attempt. */
export interface JobAttemptMessage extends Pick<Job, "id" | "attempt"> {
  readonly queue: string;
  readonly trace: Readonly<Record<string, string>>;
  /** The worker calls the handler through this function, which a subscriber may replace to set an async context. */
  around: (handler: () => unknown) => unknown;
  /** This and `error` are set at the end. */
  outcome: JobOutcome | null;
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
