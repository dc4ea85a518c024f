import { CALENDAR_FORMAT, CLOCK_TOLERANCE_MS } from "@raftkv/fsm";
import type { Command, StateMachine } from "@raftkv/fsm";
import type { ClockMessage } from "@raftkv/protocol";
import type { ServerId } from "raft-ts";
import { ClusterClock } from "./cluster-clock.js";
import type { ClusterClockOptions } from "./cluster-clock.js";

export interface LeaderCalendarOptions extends ClusterClockOptions {
  /** The state machine that is live; null at a witness. */
  readonly machine: () => StateMachine | null;
  /** The leader's log time; null until the first entry of its term is applied. */
  readonly logTimeMs: () => number | null;
}

/** A member's part in the cluster's time (F11): it tells the leader its clock, and while it leads it keeps the log's calendar current. */
export class LeaderCalendar {
  readonly #options: LeaderCalendarOptions;
  /** Null unless this member leads. */
  #clock: ClusterClock | null = null;
  #resumes = false;

  constructor(options: LeaderCalendarOptions) {
    this.#options = options;
  }

  /** Whether the log has what this leader knows of the time, so that a write which depends on it may follow. */
  get isSettled(): boolean {
    return this.#clock?.isSettled === true && this.#options.logTimeMs() !== null && this.#news() === null;
  }

  /** Names the members whose clocks are off. Only a leader knows of any. */
  get alarm(): string | null {
    return this.#clock?.alarm ?? null;
  }

  /** Whether a restore has suspended expiry and trimming, as far as this replica has applied the log. */
  get isHeld(): boolean {
    return this.#options.machine()?.calendar.isHeld === true;
  }

  /** The time by which things may be deleted; null while no majority agrees on one. */
  agreedMs(): number | null {
    return (this.#clock?.agreedOffsetMs ?? null) === null ? null : this.nowMs();
  }

  /** The time for a record, which there is also while no majority agrees. */
  nowMs(): number {
    const machine = this.#options.machine();
    const originMs = machine?.calendar.originMs ?? 0;
    const notBeforeMs = machine === null || originMs === 0 ? 0 : originMs + machine.logTimeMs;
    return this.#clock?.nowMs(notBeforeMs) ?? this.#options.wallMs();
  }

  began(): void {
    this.#clock = new ClusterClock(this.#options);
  }

  ended(): void {
    this.#clock = null;
    this.#resumes = false;
  }

  /** Has this leader end a restore's hold. */
  resume(): void {
    this.#resumes = this.#clock !== null;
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

  /** Returns the entry that the log lacks; null for none. */
  due(): Command | null {
    if (this.#resumes && this.isHeld) return { kind: "expiryResume" };
    return this.#clock?.isSettled === true ? this.#news() : null;
  }

  #news(): Command | null {
    const machine = this.#options.machine();
    const logTimeMs = this.#options.logTimeMs();
    if (machine === null || logTimeMs === null || machine.settings.logFormat < CALENDAR_FORMAT) return null;
    const { calendar } = machine;
    const offsetMs = this.#clock?.agreedOffsetMs ?? null;
    if (offsetMs === null) return calendar.isCurrent ? { kind: "calendar", originMs: 0 } : null;
    const originMs = Math.max(1, Math.round(offsetMs + this.#options.monotonicMs() - logTimeMs));
    const isTold = calendar.isCurrent && Math.abs(originMs - calendar.originMs) <= CLOCK_TOLERANCE_MS;
    return isTold ? null : { kind: "calendar", originMs };
  }
}
