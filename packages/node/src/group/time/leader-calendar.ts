import { CALENDAR_FORMAT, CLOCK_TOLERANCE_MS } from "@raftkv/fsm";
import type { Command, StateMachine } from "@raftkv/fsm";
import type { ClockMessage } from "@raftkv/protocol/peer";
import type { ServerId } from "raft-ts";
import { ClusterClock } from "./cluster-clock.js";
import type { ClusterClockOptions } from "./cluster-clock.js";

export interface LeaderCalendarOptions extends ClusterClockOptions {
  /** Returns the current state machine, or null on a witness and while the store is damaged. */
  readonly machine: () =>
    | (Pick<StateMachine, "settings" | "logTimeMs"> & {
        readonly calendar: Pick<StateMachine["calendar"], "originMs" | "isCurrent" | "isHeld">;
      })
    | null;
  /** Returns the leader's log time, or null until the first entry of its term is applied. */
  readonly logTimeMs: () => number | null;
}

/**
 * Reports this member's wall clock to the leader. On the leader, it also maintains the "calendar" (F11).
 *
 * Entries are stamped with log time, which is not a date. The calendar is a replicated offset: adding it to the log
 * time gives the date and time that a majority of the voters agree on.
 */
export class LeaderCalendar {
  readonly #options: LeaderCalendarOptions;
  /** Null unless this member is the leader. */
  #clock: ClusterClock | null = null;
  #isResumeRequested = false;

  constructor(options: LeaderCalendarOptions) {
    this.#options = options;
  }

  /** Whether the calendar in the log matches this leader's. Time-dependent writes may be proposed only then. */
  get isSettled(): boolean {
    return (
      this.#clock?.isSettled === true && this.#options.logTimeMs() !== null && this.#calendarUpdate() === null
    );
  }

  /** A message naming the members whose clocks are off. It is always null on a follower. */
  get alarm(): string | null {
    return this.#clock?.alarm ?? null;
  }

  /** Whether key expiry and stream trimming are suspended, as they are after a restore from a backup. */
  get isHeld(): boolean {
    return this.#options.machine()?.calendar.isHeld === true;
  }

  /** Whether `nowMs` rests on a time that a majority has agreed on in this term. Otherwise it may be too early. */
  get hasAgreed(): boolean {
    return this.#clock?.hasAgreed === true;
  }

  /** Returns the time to use for deleting data by age, or null while no majority agrees on the time. */
  agreedMs(): number | null {
    return (this.#clock?.agreedOffsetMs ?? null) === null ? null : this.nowMs();
  }

  /** Returns the timestamp for a record, even while no majority agrees on the time. */
  nowMs(): number {
    const machine = this.#options.machine();
    const originMs = machine?.calendar.originMs ?? 0;
    // The lower bound is the date of the last applied entry, or 0 if the calendar gives none.
    const notBeforeMs = machine === null || originMs === 0 ? 0 : originMs + machine.logTimeMs;
    return this.#clock?.nowMs(notBeforeMs) ?? this.#options.wallMs();
  }

  /** Called when this member becomes the leader. */
  began(): void {
    this.#clock = new ClusterClock(this.#options);
  }

  ended(): void {
    this.#clock = null;
    this.#isResumeRequested = false;
  }

  /** Makes this leader resume the expiry and trimming that a restore suspended. */
  resume(): void {
    this.#isResumeRequested = this.#clock !== null;
  }

  tick(nowMs: number): void {
    this.#clock?.tick(nowMs);
  }

  received(from: ServerId, message: ClockMessage): void {
    const { group, send, wallMs } = this.#options;
    const { sentMs } = message;
    if (message.kind === "clockResponse") this.#clock?.answered(from, sentMs, message.wallMs);
    else send(from, { kind: "clockResponse", group, sentMs, wallMs: Math.max(0, Math.floor(wallMs())) });
  }

  /** Returns the command that the leader should propose now, or null. */
  due(): Command | null {
    if (this.#isResumeRequested && this.isHeld) return { kind: "expiryResume" };
    return this.#clock?.isSettled === true ? this.#calendarUpdate() : null;
  }

  /**
   * Returns the command that brings the replicated calendar in line with the agreed time, or null if none is needed.
   * `originMs` is the date at log time 0. An origin of 0 records that no majority agrees on the time.
   */
  #calendarUpdate(): Command | null {
    const machine = this.#options.machine();
    const logTimeMs = this.#options.logTimeMs();
    if (machine === null || logTimeMs === null || machine.settings.logFormat < CALENDAR_FORMAT) return null;
    const { calendar } = machine;
    const offsetMs = this.#clock?.agreedOffsetMs ?? null;
    if (offsetMs === null) return calendar.isCurrent ? { kind: "calendar", originMs: 0 } : null;
    const originMs = Math.max(1, Math.round(offsetMs + this.#options.monotonicMs() - logTimeMs));
    const isUpToDate = calendar.isCurrent && Math.abs(originMs - calendar.originMs) <= CLOCK_TOLERANCE_MS;
    return isUpToDate ? null : { kind: "calendar", originMs };
  }
}
