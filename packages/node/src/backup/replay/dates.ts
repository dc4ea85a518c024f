// Dates the entries of a backup's log, by reading ahead of a replay without applying anything.
//
// Entries carry *log time*, a replicated clock that is not a date. A `calendar` command sets the *origin*, and log time
// plus the origin is the date. While no origin is in force, as at the start of a term, entries are *undated*. They are
// dated by the next origin, as in the history (B8, F16), and that origin may be in a later object.
import { CALENDAR_FORMAT, CLOCK_NOISE_MS, LOG_FORMAT, decode, readingsOf, stampIn } from "@raftkv/fsm";
import type { Era, Reading } from "@raftkv/fsm";
import type { Frame } from "raft-ts";
import type { Mark } from "../format/names.js";
import type { Batch } from "./entries.js";
import type { Replay } from "./replay.js";

/** A replay stops before the first entry from `index` on whose log time is later than `logTimeMs`. */
export interface Stop {
  readonly index: number;
  readonly logTimeMs: number;
  /** False if the log ends before the time of the following entries is known. */
  readonly isCertain: boolean;
}

const NO_STOP: Stop = { index: Infinity, logTimeMs: Infinity, isCertain: true };

/** The entries from `first` on. `uploads` ended while they were undated, and so give the latest time for them. */
interface Run {
  readonly first: number;
  readonly fromMs: number;
  readonly uploads: Mark[];
  isInTerm: boolean;
}

/** Returns the index at which the objects' times have made up for the last time that they went back, or 0. */
export function endOfSetBacks(logs: readonly Mark[]): number {
  let latestMs = 0;
  let end = 0;
  for (const [at, { timeMs }] of logs.entries()) {
    if (timeMs < latestMs - CLOCK_NOISE_MS) end = (logs[at + 1]?.index ?? Infinity) + 1;
    latestMs = Math.max(latestMs, timeMs);
  }
  return end;
}

export function isPast(stop: Stop, entry: { readonly index: number; readonly logTimeMs: number }): boolean {
  return entry.index >= stop.index && entry.logTimeMs > stop.logTimeMs;
}

export function stampOf(frame: Frame): number {
  return frame.kind === "command" ? stampIn(frame.body) : 0;
}

/** Whether a newer version has written the entry. The first such entry is the one that switches the log format. */
export function isOfNewerFormat(frame: Frame): boolean {
  return frame.kind === "command" && (frame.body[0] ?? 0) > LOG_FORMAT;
}

/** The dates around a replay's position, which is the last entry that it had applied when they were read. */
export class Dates {
  /** The last upload that was read, or the position. */
  lastRead: Omit<Mark, "revision">;
  /** The error that has ended the reading early, or null. */
  failure: Error | null = null;
  readonly #eras: (Run & Pick<Era, "originMs"> & { toMs: number })[];
  /** The last era that had begun at the position, or -1. */
  readonly #lastKnown: number;
  readonly #logTimeMs: number;
  readonly #isDated: boolean;
  /** Without a calendar a term may stay undated for days, in which a full disk may have stopped log time. */
  readonly #hasCalendar: boolean;
  readonly #hasUndatedChange: boolean;
  /** Whether the position's last change is undated, but an origin follows in its own term. */
  #isDatedLater = false;
  #undated: Run | null = null;
  #next: Parameters<typeof isPast>[1] | null = null;

  private constructor({ machine: { calendar, logTimeMs, past, settings }, index, store }: Replay) {
    this.#logTimeMs = logTimeMs;
    this.#hasCalendar = settings.logFormat >= CALENDAR_FORMAT;
    this.#hasUndatedChange = past.isUndated(store.revision);
    this.lastRead = { index, timeMs: 0 };
    this.#isDated = calendar.isCurrent && calendar.originMs !== 0;
    const earlier = { first: 0, fromMs: -Infinity, toMs: -Infinity, uploads: [], isInTerm: false };
    this.#eras = past.origins.map((originMs) => ({ ...earlier, originMs }));
    if (this.#isDated)
      this.#eras.push({ ...earlier, originMs: calendar.originMs, fromMs: logTimeMs, toMs: logTimeMs });
    else this.#undated = { first: index + 1, fromMs: logTimeMs, uploads: [], isInTerm: false };
    this.#lastKnown = this.#eras.length - 1;
  }

  /** Reads until an upload whose entries are dated has passed both the index and the time of `through`. */
  static async read(
    replay: Replay,
    batches: AsyncIterable<Batch>,
    through: Omit<Mark, "revision">,
  ): Promise<Dates> {
    const dates = new Dates(replay);
    await dates
      .#read(batches, replay.store.applied.term, through)
      .catch((error: Error & { code?: string }) => {
        // An object after the wanted time, such as one with a newer key, must not prevent the restore.
        if (
          error.code === undefined ||
          !/^BACKUP_|^NEWER_FORMAT$/.test(error.code) ||
          dates.lastRead.timeMs < through.timeMs
        )
          throw error;
        dates.failure = error;
      });
    return dates;
  }

  async #read(batches: AsyncIterable<Batch>, term: number, through: Omit<Mark, "revision">): Promise<void> {
    let logTimeMs = this.#logTimeMs;
    let termFirst = 0;
    for await (const { frames, object } of batches) {
      for (const frame of frames) {
        logTimeMs = Math.max(logTimeMs, stampOf(frame));
        this.#next ??= { index: frame.index, logTimeMs };
        // The entries after a switch to a newer format still date the moments before it.
        const { command } = frame.kind === "command" && !isOfNewerFormat(frame) ? decode(frame.body) : {};
        if (frame.term !== term || command?.kind === "calendar") {
          this.#undated ??= { first: frame.index, fromMs: logTimeMs, uploads: [], isInTerm: true };
          this.#undated.isInTerm &&= frame.term === term;
          if (frame.term !== term) termFirst = frame.index;
          term = frame.term;
        }
        if (command?.kind === "calendar" && command.originMs !== 0) {
          const run = this.#undated as Run;
          // An origin dates its own term better than a new leader's uploads do, whose clock no majority has confirmed.
          const uploads = run.uploads.filter(
            ({ index }) => !this.#hasCalendar || run.isInTerm || index < termFirst,
          );
          this.#isDatedLater ||= this.#hasCalendar && this.#hasUndatedChange && termFirst === 0;
          this.#eras.push({ ...run, uploads, originMs: command.originMs, toMs: logTimeMs });
          this.#undated = null;
        } else if (this.#undated === null) (this.#eras.at(-1) as { toMs: number }).toMs = logTimeMs;
      }
      // An object with a revision is the last of its upload.
      if (object.revision === 0) continue;
      this.lastRead = object;
      this.#undated?.uploads.push(object);
      const isPassed =
        object.index >= through.index && logTimeMs + (this.#eras.at(-1)?.originMs ?? 0) > through.timeMs;
      if (isPassed && this.#undated === null && this.#next !== null) return;
    }
  }

  /** Returns where each reading of the time stops (F20), in order, or null if one may stop before the position. */
  stopsAt(timeMs: number): Stop[] | null {
    const readings = readingsOf(this.#eras, timeMs);
    const isTooLate = (reading: Reading): boolean =>
      this.#logTimeMs + reading(this.#lastKnown) > timeMs + CLOCK_NOISE_MS;
    if (this.#lastKnown !== -1 && readings.some(isTooLate)) return null;
    // A lone leader's clock may have dated the snapshot too early.
    if (this.#isDatedLater && (this.timeMs ?? 0) > timeMs + CLOCK_NOISE_MS / 2) return null;
    return readings
      .map((reading) => this.#stopBy(reading, timeMs))
      .sort((a, b) => a.index - b.index || a.logTimeMs - b.logTimeMs || 0);
  }

  #stopBy(reading: Reading, timeMs: number): Stop {
    const eras = this.#eras;
    const found = eras.findIndex(({ toMs }, era) => toMs + reading(era) > timeMs);
    const at = found === -1 ? eras.length : found;
    const run = eras[at] ?? this.#undated;
    if (run === null && this.failure !== null) throw this.failure;
    if (run === null) return NO_STOP;
    // An upload's time comes from the same clocks as the origins beside it, so it counts only if those were right.
    const isRight = (era: number): boolean => eras[era] === undefined || reading(era) === eras[era].originMs;
    const uploads = isRight(at - 1) && isRight(at) ? run.uploads : [];
    const index = Math.max(
      run.first,
      (uploads.findLast((upload) => upload.timeMs <= timeMs)?.index ?? 0) + 1,
    );
    if (found !== -1) return { index, logTimeMs: timeMs - reading(at), isCertain: true };
    return { index, logTimeMs: -1, isCertain: index <= this.lastRead.index };
  }

  /** The date of the position, or null if no origin follows it. */
  get timeMs(): number | null {
    const era = this.#lastKnown + (this.#isDated ? 0 : 1);
    if (era === this.#eras.length) return null;
    return this.#logTimeMs + (readingsOf(this.#eras, -Infinity)[0] as Reading)(era);
  }

  /** Returns whether a replay to this time ends at the position. */
  endsAt(timeMs: number): boolean {
    const next = this.#next;
    return this.stopsAt(timeMs)?.every((stop) => next === null || isPast(stop, next)) ?? false;
  }
}
