import type { Renewals } from "../../base/renewals.js";
import type { Lease } from "../../model/lease.js";
import type { Schema } from "../../model/schema.js";
import type { QueueContext } from "../context.js";
import type { JobHandler, Rate, WorkerErrorListener } from "../queue-options.js";
import type { Batcher } from "./batcher.js";

export interface WorkerConfig {
  readonly context: QueueContext;
  readonly schema: Schema<unknown, unknown> | null;
  readonly handler: JobHandler;
  readonly isOrdered: boolean;
  readonly concurrency: number;
  readonly timeLimitMs: number | null;
  readonly rate: Rate | null;
  readonly report: WorkerErrorListener;
  readonly warnOfPostpone: () => void;
}

/** The state that all parts of one epoch share. An epoch is the work that a worker does under one lease. */
export interface RunContext extends WorkerConfig {
  readonly batcher: Batcher;
  readonly lease: Lease;
  readonly renewals: Renewals;
  /** Aborts when the epoch ends. */
  readonly signal: AbortSignal;
  /** Makes the epoch look at its state again in the next turn of the event loop. */
  readonly wake: () => void;
  /** Returns whether a job may stay with this worker for another run. Only a brief turn may make others wait. */
  readonly mayKeep: (turn: { readonly isBrief: boolean }) => boolean;
  /** Ends the epoch and lets its lease expire, which returns its jobs to the queue. */
  readonly abandon: (reason: unknown) => void;
}
