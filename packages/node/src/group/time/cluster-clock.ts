import { simulator } from "@raftkv/base";
import { CLOCK_TOLERANCE_MS } from "@raftkv/fsm";
import type { ClockMessage } from "@raftkv/protocol/peer";
import type { Configuration, GroupId, ServerId } from "raft-ts";
import type { Logger } from "../../log-lines/logger.js";
import { agreedOffset, describeError, errorOf } from "./clock-readings.js";
import type { ClockReading, ClockReadings } from "./clock-readings.js";

/** The interval at which the leader polls all clocks. A response that arrives in a later round is ignored. */
const ROUND_MS = 1_000;
/**
 * The interval for repeating clock requests while `isSettled` is false. It is short because some writes are blocked
 * during that time, and a request is lost if its peer is still connecting.
 */
const ASK_AGAIN_MS = 100;
/** After this many rounds without responses from a majority, the voters are considered to disagree. */
const SILENT_ROUNDS_MAX = 2;
/** A leader with no voter to ask accepts a jump of its wall clock after this long without another jump. */
const JUMP_WAIT_MS = 5 * 60_000;

export interface Clocks {
  readonly wallMs: () => number;
  readonly monotonicMs: () => number;
  /** The uptime cannot be set, and it keeps counting while the machine is suspended. */
  readonly uptimeMs: () => number;
}

export interface ClusterClockOptions extends Clocks {
  readonly group: GroupId;
  readonly self: ServerId;
  readonly configuration: () => Configuration;
  readonly reaches: (member: ServerId) => boolean;
  readonly nameOf: (member: ServerId) => string;
  readonly send: (member: ServerId, message: ClockMessage) => void;
  readonly logger: Pick<Logger, "info" | "warn">;
}

/**
 * Determines the calendar time on which a majority of the voters agree, during one leader's term (F11). The time is
 * kept as an offset from the monotonic clock, so a jump of this member's wall clock does not affect it.
 *
 * The leader polls the clocks in rounds. Three flags describe the result:
 * - `#round.isDecided`: the current round has a result.
 * - `#isSettled`: some round has had a result since the term began, or since the wall clock last jumped.
 * - `#isAgreed`: the latest result was an agreed time.
 */
export class ClusterClock {
  readonly #options: ClusterClockOptions;
  #round = { startMs: -Infinity, askedMs: -Infinity, ownOffsetMs: 0, isDecided: false };
  readonly #readings = new Map<ServerId, ClockReading>();
  /** The previous round's responses. They are used for members that have not responded in this round yet. */
  #earlierReadings: ClockReadings = new Map();
  /** Null until a time has been agreed. A later disagreement does not clear it. */
  #lastAgreedOffsetMs: number | null = null;
  #isAgreed = false;
  #isSettled = false;
  #silentRounds = 0;
  /** The last trusted boot time (wall clock minus uptime), and the time of the wall clock's last jump. */
  #ownClock = { bootMs: 0, steadySinceMs: 0 };
  #alarm: string | null = null;

  constructor(options: ClusterClockOptions) {
    this.#options = options;
  }

  /** Calendar time minus the monotonic clock, or null while no majority agrees. */
  get agreedOffsetMs(): number | null {
    return this.#isAgreed ? this.#lastAgreedOffsetMs : null;
  }

  /**
   * Whether a poll has reached a result, either agreement or disagreement. Only polls since this member became leader,
   * and since its wall clock last jumped, count.
   */
  get isSettled(): boolean {
    return this.#isSettled && !this.#hasJumped();
  }

  /** Whether a time has been agreed in this term, from which `nowMs` then counts. */
  get hasAgreed(): boolean {
    return this.#lastAgreedOffsetMs !== null;
  }

  /** A message naming the members whose clocks are off, or null if there are none. */
  get alarm(): string | null {
    return this.#alarm;
  }

  /**
   * Returns the timestamp for a stream record, which is normally the time that a majority agrees on. Otherwise:
   * - If a majority agreed earlier in this term, that time is extrapolated with the monotonic clock.
   * - If not, the earliest member clock that is not before `notBeforeMs` is used. An early timestamp is the safer
   *   error, because a timestamp in the future cannot be corrected.
   */
  nowMs(notBeforeMs: number): number {
    const { monotonicMs, wallMs } = this.#options;
    const nowMs = monotonicMs();
    const ownMs = wallMs();
    const timeMs =
      this.#lastAgreedOffsetMs === null
        ? this.#earliestPlausibleMs(nowMs, ownMs, notBeforeMs)
        : nowMs + this.#lastAgreedOffsetMs;
    // Prefer this member's own clock if it is within the tolerance, because it is more precise than the agreed time.
    return Math.max(0, Math.abs(ownMs - timeMs) <= CLOCK_TOLERANCE_MS ? ownMs : Math.round(timeMs));
  }

  tick(nowMs: number): void {
    if (this.#hasJumped()) {
      this.#isSettled = false;
      this.#silentRounds = 0;
      simulator?.mark("a leader's wall clock jumps", this.#lastAgreedOffsetMs !== null);
      this.#ownClock.steadySinceMs = nowMs;
      this.#beginRound(nowMs);
    } else if (nowMs - this.#round.startMs >= ROUND_MS) {
      if (this.#readings.size > 0) this.#endRound();
      this.#beginRound(nowMs);
    } else if (!this.#isSettled && nowMs - this.#round.askedMs >= ASK_AGAIN_MS) this.#ask(nowMs);
  }

  answered(from: ServerId, sentMs: number, wallMs: number): void {
    const nowMs = this.#options.monotonicMs();
    if (sentMs < Math.floor(this.#round.startMs) || nowMs - sentMs > ROUND_MS) return;
    // The member read its clock at some moment between `sentMs` and now, which bounds its offset on both sides.
    this.#readings.set(from, { lowMs: wallMs - nowMs, highMs: wallMs - sentMs });
    this.#decide();
  }

  #hasJumped(): boolean {
    return Math.abs(this.#ownOffsetMs() - this.#round.ownOffsetMs) > CLOCK_TOLERANCE_MS;
  }

  #ownOffsetMs(): number {
    return this.#options.wallMs() - this.#options.monotonicMs();
  }

  #beginRound(nowMs: number): void {
    const ownOffsetMs = this.#ownOffsetMs();
    this.#round = { startMs: nowMs, askedMs: nowMs, ownOffsetMs, isDecided: false };
    this.#earlierReadings = new Map(this.#readings);
    this.#readings.clear();
    this.#readings.set(this.#options.self, { lowMs: ownOffsetMs, highMs: ownOffsetMs });
    this.#ask(nowMs);
  }

  #ask(nowMs: number): void {
    const { configuration, group, reaches, send } = this.#options;
    const { learners, outgoing, voters } = configuration();
    this.#round.askedMs = nowMs;
    for (const member of new Set([...voters, ...outgoing, ...learners])) {
      if (this.#readings.has(member) || !reaches(member)) continue;
      send(member, { kind: "clockRequest", group, sentMs: Math.floor(nowMs) });
    }
    this.#decide();
  }

  /** Settles the current round as agreed or not agreed, if the responses so far are enough to tell. */
  #decide(): void {
    if (this.#round.isDecided) return;
    const members = this.#options.configuration();
    const voters = [...new Set([...members.voters, ...members.outgoing])];
    const offsetMs = agreedOffset(this.#readings, members, this.#round.ownOffsetMs);
    const haveAllResponded = voters.every((voter) => this.#readings.has(voter));
    // A sole voter has nobody to agree with, so it takes its own clock.
    if (voters.length === 1) this.#settle(this.#trustedOwnOffset());
    else if (offsetMs !== null || haveAllResponded) this.#settle(offsetMs);
  }

  /** Returns the leader's own offset, or null if its clock jumped recently. Suspending the machine is not a jump. */
  #trustedOwnOffset(): number | null {
    const { monotonicMs, uptimeMs, wallMs } = this.#options;
    const { ownOffsetMs } = this.#round;
    const bootMs = wallMs() - uptimeMs();
    const isTrusted =
      Math.abs(ownOffsetMs - (this.#lastAgreedOffsetMs ?? ownOffsetMs)) <= CLOCK_TOLERANCE_MS ||
      Math.abs(bootMs - this.#ownClock.bootMs) <= CLOCK_TOLERANCE_MS ||
      monotonicMs() - this.#ownClock.steadySinceMs >= JUMP_WAIT_MS;
    if (isTrusted) this.#ownClock.bootMs = bootMs;
    return isTrusted ? ownOffsetMs : null;
  }

  #settle(offsetMs: number | null): void {
    this.#lastAgreedOffsetMs = offsetMs ?? this.#lastAgreedOffsetMs;
    simulator?.mark("no majority agrees on the time", offsetMs === null);
    this.#isAgreed = offsetMs !== null;
    this.#isSettled = true;
    this.#silentRounds = 0;
    this.#round.isDecided = true;
  }

  #endRound(): void {
    if (!this.#round.isDecided) {
      this.#silentRounds += 1;
      if (this.#silentRounds < SILENT_ROUNDS_MAX) return;
      this.#settle(null);
    }
    const alarm = this.#describeAlarm();
    const { logger } = this.#options;
    if (alarm !== null && alarm !== this.#alarm) logger.warn({ alarm }, alarm);
    else if (alarm === null && this.#alarm !== null) logger.info({}, "the members' clocks agree again");
    this.#alarm = alarm;
  }

  #describeAlarm(): string | null {
    const { nameOf, self } = this.#options;
    const reference = this.#lastAgreedOffsetMs === null ? `that of ${nameOf(self)}` : "the cluster's time";
    const parts = [...this.#readings].flatMap(([member, reading]) => {
      const errorMs = errorOf(reading, this.#lastAgreedOffsetMs ?? this.#round.ownOffsetMs);
      if (Math.abs(errorMs) <= CLOCK_TOLERANCE_MS) return [];
      return `the clock of ${nameOf(member)} is ${describeError(errorMs)} ${reference}`;
    });
    if (!this.#isAgreed) parts.push("no majority agrees on the time, so nothing is deleted by its age");
    return parts.length === 0 ? null : parts.join("; ");
  }

  #earliestPlausibleMs(nowMs: number, ownMs: number, notBeforeMs: number): number {
    // 0 means that the cluster has never agreed on a time, so there is no lower bound to check the clocks against.
    if (notBeforeMs === 0) return ownMs;
    const readings = new Map([...this.#earlierReadings, ...this.#readings]);
    const times = [...readings.values()].map(({ lowMs }) => nowMs + lowMs);
    const plausible = times.filter((timeMs) => timeMs >= notBeforeMs - CLOCK_TOLERANCE_MS);
    return plausible.length === 0 ? notBeforeMs : Math.min(...plausible);
  }
}
