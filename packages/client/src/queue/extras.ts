// The optional fields of a job. They form one JSON object at the end of the job's header.

/** A job begins only while none of a higher priority is waiting. */
export type Priority = "high" | "normal" | "low";

export interface Extras {
  readonly priority?: Priority | undefined;
  readonly keepMs?: number | undefined;
  readonly trace?: Readonly<Record<string, string>> | undefined;
  readonly schedule?: string | undefined;
  /**
   * Set only in the job template of a schedule. It is stored there because a worker of 0.4.0 preserves the template
   * when it rewrites the schedule.
   */
  readonly overlap?: false | undefined;
  readonly scheduledAtMs?: number | undefined;
  readonly missed?: number | undefined;
  /** The first frames of the last error's stack. */
  readonly stack?: string | undefined;
  /** How often a quota has refused the job's step. */
  readonly refusals?: number | undefined;
  /** What the handler of a finished job has returned. */
  readonly result?: unknown;
  /** Set if that could not be stored. The job's error then says why. */
  readonly isResultLost?: true | undefined;
  readonly once?: true | undefined;
  /** Marks the job of a key in an ordered queue. It is the number of the key's first item when the job was made. */
  readonly item?: number | undefined;
  /** The key that a finished item had. */
  readonly key?: string | undefined;
}

/** The priorities in the order in which workers serve them. */
export const PRIORITIES: readonly Priority[] = ["high", "normal", "low"];

/** Leaves out every field of the wrong type, since another program may have written the header. */
export function extrasOf(stored: object): Extras {
  const { keepMs, missed, overlap, priority, refusals, result, schedule, scheduledAtMs, stack, trace } =
    stored as Extras;
  const { isResultLost, item, key, once } = stored as Extras;
  const count = (value: number | undefined) => (Number.isSafeInteger(value) ? value : undefined);
  return {
    priority: PRIORITIES.find((one) => one === priority),
    keepMs: count(keepMs),
    trace: typeof trace === "object" && trace !== null ? trace : undefined,
    schedule: typeof schedule === "string" ? schedule : undefined,
    overlap: overlap === false ? overlap : undefined,
    scheduledAtMs: count(scheduledAtMs),
    missed: count(missed),
    stack: typeof stack === "string" ? stack : undefined,
    refusals: count(refusals),
    result,
    isResultLost: isResultLost === true || undefined,
    once: once === true || undefined,
    item: count(item),
    key: typeof key === "string" ? key : undefined,
  };
}

export function isEmpty(extras: Extras | undefined): boolean {
  return extras === undefined || Object.values(extras).every((value) => value === undefined);
}
