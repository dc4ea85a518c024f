import { toDuration } from "../queue-options.js";
import type { Job } from "../queue-options.js";
import type { HeldJob } from "./held-job.js";

/** The part of a run that its handler can reach. */
export interface Controls {
  readonly signal: AbortSignal;
  postpone(delayMs: number): void;
  progress(value: unknown): void;
}

/** A private field could not be read through a proxy of the job, or an object that inherits from it. */
const CONTROLS = Symbol("controls");

/** `postpone` returns this, so a handler that returns anything else may have gone on with its work. */
export const POSTPONED = Object.freeze({});

/** The first argument of a handler. Its functions are no own fields, because a program may send it to a thread. */
export class HandlerJob implements Job {
  /** The signal is an own field, which a copy such as `{ ...job }` keeps. It is made when it is first read. */
  static readonly #SIGNAL = {
    enumerable: true,
    configurable: true,
    get(this: HandlerJob): AbortSignal {
      return this[CONTROLS].signal;
    },
  };

  readonly id: string;
  readonly data: unknown;
  readonly attempt: number;
  readonly attempts: number;
  readonly schedule: string | null;
  readonly scheduledAtMs: number | null;
  readonly missed: number;
  declare readonly signal: AbortSignal;
  declare readonly [CONTROLS]: Controls;

  constructor({ attempt, id, stored }: HeldJob, data: unknown, controls: Controls) {
    this.id = id;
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
