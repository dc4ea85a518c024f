import { CALENDAR_FORMAT, CLOCK_TOLERANCE_MS } from "@raftkv/fsm";
import type { ClockMessage } from "@raftkv/protocol";
import type { Configuration, GroupId, ServerId } from "raft-ts";
import type { Logger } from "../../log-lines/logger.js";
import { agreedOffset, describeError, errorOf, isOff } from "./clock-readings.js";
import type { ClockReading, ClockReadings } from "./clock-readings.js";

/** The leader asks for all clocks this often. An answer that comes after the next question is not used. */
const ROUND_MS = 1_000;
/** While writes wait for the outcome, a member that has not answered is asked again this often: its lane may just be connecting. */
const ASK_AGAIN_MS = 100;
/** After this many rounds without the answers of a majority, the voters count as not agreeing. */
const SILENT_ROUNDS_MAX = 2;
/** A leader that has nobody to ask believes a jump of its clock once the clock has kept to it for this long. */
const JUMP_WAIT_MS = 5 * 60_000;

/** The machine's clocks. */
export interface Clocks {
  readonly wallMs: () => number;
  readonly monotonicMs: () => number;
  /** This one goes on while the machine is suspended, and is never set. */
  readonly uptimeMs: () => number;
}

export interface ClusterClockOptions extends Clocks {
  readonly group: GroupId;
  readonly self: ServerId;
  readonly configuration: () => Configuration;
  /** The newest format of the log that a reachable member understands; null when that is not known. */
  readonly logFormatOf: (member: ServerId) => number | null;
  readonly nameOf: (member: ServerId) => string;
  readonly send: (member: ServerId, message: ClockMessage) => void;
  readonly logger: Pick<Logger, "info" | "warn">;
}

/**
 * Finds the calendar time on which a majority of the voters agree, for one leadership (F11). It is kept as an offset to the monotonic clock,
 * so a jump of this member's wall clock does not move it.
 */
export class ClusterClock {
  readonly #options: ClusterClockOptions;
  #round = { startMs: -Infinity, askedMs: -Infinity, ownOffsetMs: 0, isDecided: false };
  /** The answers of this round. */
  readonly #readings = new Map<ServerId, ClockReading>();
  /** The answers of the round before stand in for those that are under way. */
  #earlierReadings: ClockReadings = new Map();
  /** The last offset that was agreed; null before the first. */
  #offsetMs: number | null = null;
  #isAgreed = false;
  #isSettled = false;
  #silentRounds = 0;
  /** The wall clock minus the uptime, as it was last believed, and since when the clock has had its present offset. */
  #own = { bootMs: 0, steadySinceMs: 0 };
  #alarm: string | null = null;

  constructor(options: ClusterClockOptions) {
    this.#options = options;
  }

  /** The calendar minus the monotonic clock; null while no majority agrees. */
  get agreedOffsetMs(): number | null {
    return this.#isAgreed ? this.#offsetMs : null;
  }

  /** False until it is known whether the voters agree: at first, and again after this member's clock has jumped. */
  get isSettled(): boolean {
    return this.#isSettled && !this.#hasJumped();
  }

  /** Names the members whose clocks are off; null if there is none. */
  get alarm(): string | null {
    return this.#alarm;
  }

  /**
   * Returns the time for a record. While no majority agrees, the last agreed time runs on. If there was none, it is the earliest clock that is
   * not before `notBeforeMs`, since timestamps cannot come back from the future.
   */
  nowMs(notBeforeMs: number): number {
    const { monotonicMs, wallMs } = this.#options;
    const [nowMs, ownMs] = [monotonicMs(), wallMs()];
    const timeMs = this.#offsetMs === null ? this.#guess(nowMs, ownMs, notBeforeMs) : nowMs + this.#offsetMs;
    // This member's own clock is the more exact one as long as it agrees.
    return Math.max(0, Math.abs(ownMs - timeMs) <= CLOCK_TOLERANCE_MS ? ownMs : Math.round(timeMs));
  }

  tick(nowMs: number): void {
    if (this.#hasJumped()) {
      this.#isSettled = false;
      this.#silentRounds = 0;
      this.#own.steadySinceMs = nowMs;
      this.#beginRound(nowMs);
    } else if (nowMs - this.#round.startMs >= ROUND_MS) {
      if (this.#readings.size > 0) this.#endRound();
      this.#beginRound(nowMs);
    } else if (!this.#isSettled && nowMs - this.#round.askedMs >= ASK_AGAIN_MS) this.#ask(nowMs);
  }

  answered(from: ServerId, sentMs: number, wallMs: number): void {
    const nowMs = this.#options.monotonicMs();
    if (sentMs < Math.floor(this.#round.startMs) || nowMs - sentMs > ROUND_MS) return;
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
    const { configuration, group, logFormatOf, send } = this.#options;
    const { learners, outgoing, voters } = configuration();
    this.#round.askedMs = nowMs;
    for (const member of new Set([...voters, ...outgoing, ...learners])) {
      // An older version would cut the connection for the question.
      if (this.#readings.has(member) || (logFormatOf(member) ?? 0) < CALENDAR_FORMAT) continue;
      send(member, { kind: "clockRequest", group, sentMs: Math.floor(nowMs) });
    }
    this.#decide();
  }

  #decide(): void {
    if (this.#round.isDecided) return;
    const { configuration, logFormatOf } = this.#options;
    const members = configuration();
    const voters = [...new Set([...members.voters, ...members.outgoing])];
    const isOlder = (voter: ServerId): boolean => (logFormatOf(voter) ?? Infinity) < CALENDAR_FORMAT;
    const offsetMs = agreedOffset(this.#readings, members, this.#round.ownOffsetMs);
    if (voters.length === 1 || (offsetMs === null && voters.some(isOlder))) {
      // Answers of newer members are still to come unless this one is the only voter, and they count for more.
      const isWaiting = (voter: ServerId): boolean =>
        !this.#readings.has(voter) && (logFormatOf(voter) ?? 0) >= CALENDAR_FORMAT;
      const contradicts = (voter: ServerId): boolean => {
        const reading = this.#readings.get(voter);
        return reading !== undefined && isOff(reading, this.#round.ownOffsetMs);
      };
      if (!voters.some(isWaiting)) this.#settle(voters.some(contradicts) ? null : this.#believedOwnOffset());
    } else if (offsetMs !== null || voters.every((voter) => this.#readings.has(voter)))
      this.#settle(offsetMs);
  }

  /** A leader that has nobody to ask believes its clock, unless that has jumped lately. A suspension of the machine is no jump. */
  #believedOwnOffset(): number | null {
    const { monotonicMs, uptimeMs, wallMs } = this.#options;
    const { ownOffsetMs } = this.#round;
    const bootMs = wallMs() - uptimeMs();
    const isBelieved =
      Math.abs(ownOffsetMs - (this.#offsetMs ?? ownOffsetMs)) <= CLOCK_TOLERANCE_MS ||
      Math.abs(bootMs - this.#own.bootMs) <= CLOCK_TOLERANCE_MS ||
      monotonicMs() - this.#own.steadySinceMs >= JUMP_WAIT_MS;
    if (isBelieved) this.#own.bootMs = bootMs;
    return isBelieved ? ownOffsetMs : null;
  }

  #settle(offsetMs: number | null): void {
    this.#offsetMs = offsetMs ?? this.#offsetMs;
    this.#isAgreed = offsetMs !== null;
    this.#isSettled = true;
    this.#silentRounds = 0;
    this.#round.isDecided = true;
  }

  #endRound(): void {
    if (!this.#round.isDecided && (this.#silentRounds += 1) >= SILENT_ROUNDS_MAX) this.#settle(null);
    if (!this.#round.isDecided) return;
    const alarm = this.#describe();
    const { logger } = this.#options;
    if (alarm !== null && alarm !== this.#alarm) logger.warn({ alarm }, alarm);
    else if (alarm === null && this.#alarm !== null) logger.info({}, "the members' clocks agree again");
    this.#alarm = alarm;
  }

  #describe(): string | null {
    const { nameOf, self } = this.#options;
    const reference = this.#offsetMs === null ? `that of ${nameOf(self)}` : "the cluster's time";
    const parts = [...this.#readings].flatMap(([member, reading]) => {
      const errorMs = errorOf(reading, this.#offsetMs ?? this.#round.ownOffsetMs);
      if (Math.abs(errorMs) <= CLOCK_TOLERANCE_MS) return [];
      return `the clock of ${nameOf(member)} is ${describeError(errorMs)} ${reference}`;
    });
    if (!this.#isAgreed) parts.push("no majority agrees on the time, so nothing is deleted by its age");
    return parts.length === 0 ? null : parts.join("; ");
  }

  #guess(nowMs: number, ownMs: number, notBeforeMs: number): number {
    // A cluster that has never agreed has nothing to judge the clocks by.
    if (notBeforeMs === 0) return ownMs;
    const readings = new Map([...this.#earlierReadings, ...this.#readings]);
    const times = [...readings.values()].map(({ lowMs }) => nowMs + lowMs);
    const plausible = times.filter((timeMs) => timeMs >= notBeforeMs - CLOCK_TOLERANCE_MS);
    return plausible.length === 0 ? notBeforeMs : Math.min(...plausible);
  }
}
