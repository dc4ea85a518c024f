import { toDuration } from "../queue-options.js";
import type { Job } from "../queue-options.js";
import type { HeldJob } from "./held-job.js";

/** The part of a `JobRun` that its handler can use. */
export interface Controls {
  readonly signal: AbortSignal;
  postpone(delayMs: number): void;
  progress(value: unknown): void;
}

/** This is a symbol because a #private field cannot be read through a proxy or an object that inherits from the job. */
const CONTROLS = Symbol("controls");

/**
 * The result of `postpone`. If a handler postpones but returns something else, the worker warns of a missing `return`.
 */
export const POSTPONED = Object.freeze({});

/**
 * The first argument of a handler. `postpone` and `progress` are getters on the prototype, because own function
 * properties would keep a program from sending the job to a worker thread.
 */
export class HandlerJob implements Job {
  /** Defines `signal` as an own property, so that `{ ...job }` keeps it. The signal is created on first use. */
  static readonly #SIGNAL = {
    enumerable: true,
    configurable: true,
    get(this: HandlerJob): AbortSignal {
      return this[CONTROLS].signal;
    },
  };

  readonly id: string;
  declare readonly key?: string;
  readonly data: unknown;
  readonly attempt: number;
  readonly attempts: number;
  readonly schedule: string | null;
  readonly scheduledAtMs: number | null;
  readonly missed: number;
  declare readonly signal: AbortSignal;
  declare readonly [CONTROLS]: Controls;

  constructor({ attempt, identity, stored }: HeldJob, data: unknown, controls: Controls) {
    this.id = identity.id;
    if (identity.key !== undefined) this.key = identity.key;
    this.data = data;
    this.attempt = attempt;
    this.attempts = stored.attempts;
    this.schedule = stored.extras?.schedule ?? null;
    this.scheduledAtMs = stored.extras?.scheduledAtMs ?? null;
    this.missed = stored.extras?.missed ?? 0;
    Object.defineProperty(this, CONTROLS, { value: controls });
    Object.defineProperty(this, "signal", HandlerJob.#SIGNAL);
  }

  get postpone(): Job["postpone"] {
    return (delayMs) => {
      this[CONTROLS].postpone(toDuration("the delay of postpone()", delayMs));
      return POSTPONED;
    };
  }

  get progress(): Job["progress"] {
    return (value) => this[CONTROLS].progress(value);
  }
}
