import {
  DEFAULT_STREAMS_MAX,
  LOG_FORMAT,
  LogClock,
  MEMBER_USER,
  NO_SESSION,
  STREAMS_FORMAT,
  encodedSize,
  formatOf,
  needsUser,
} from "@raftkv/fsm";
import type { Command, CommandResult, Envelope, Settings, StateMachine } from "@raftkv/fsm";
import { logIndex, term } from "raft-ts";
import type { LogIndex, Term } from "raft-ts";
import { SPACE } from "../../base/space-level.js";
import type { SpaceLevel } from "../../base/space-level.js";
import { isBehind } from "../../scheduling/overdue.js";
import type { OverdueWork } from "../../scheduling/overdue.js";
import type { LeaderCalendar } from "../time/leader-calendar.js";
import { Upkeep } from "../upkeep/upkeep.js";
import type { UpkeepMachine } from "../upkeep/upkeep.js";
import { entryBytes } from "../writes/entry-bodies.js";
import type { LogProposal } from "../writes/log-proposal.js";

/** History is compacted at most this many times per `historyKeepMs`. */
const COMPACTIONS_PER_KEEP = 20;

/** A command that the leader itself proposes. Unlike a client's, it has no deadline and bypasses admission (C2). */
class OwnProposal implements LogProposal {
  readonly bytes: number;
  readonly command: Command;
  readonly envelope: Envelope;
  readonly expiresAtMs = Infinity;
  term: Term = term(0);
  index: LogIndex = logIndex(0);
  readonly #onDone: () => void;

  constructor(command: Command, envelope: Envelope, onDone: () => void) {
    this.envelope = envelope;
    this.command = command;
    this.bytes = entryBytes(encodedSize(command, envelope));
    this.#onDone = onDone;
  }

  applied(): void {
    this.#onDone();
  }

  /** Nothing is retried here, because `LeaderDuties.next` proposes the command again if it is still needed. */
  refused(): void {
    this.#onDone();
  }
}

type DutiesMachine = UpkeepMachine &
  Pick<StateMachine, "settings" | "nextDueMs" | "revisionAt"> & {
    readonly users: { readonly enabled: boolean };
  };

export interface LeaderDutiesOptions {
  /** Returns the current state machine, or null on a witness and while the store is damaged. */
  readonly machine: () => DutiesMachine | null;
  /** Returns the next command that a new cluster needs before it serves, or null. */
  readonly openingStep: () => Command | null;
  /** This node's configured settings, which it writes to the log when it leads (F1). */
  readonly settings: Omit<Settings, "logFormat">;
  /** Returns the newest log format that every member supports, or null if that is unknown. */
  readonly formatOfAll: () => number | null;
  /** Returns the first key of the next hash check if one is due, otherwise null. */
  readonly hashCheckDue: (nowMs: number) => Uint8Array | null;
  readonly time: Pick<LeaderCalendar, "began" | "ended" | "due" | "agreedMs">;
  /** Returns how long old revisions are kept. With 0 they are kept until a client compacts them. */
  readonly historyKeepMs: () => number;
  /** Returns what the disks have space for. Expiry and trimming wait rather than use up the last reserve (W12). */
  readonly space: () => SpaceLevel;
  /** Returns the compaction floor: the oldest revision that can be read. */
  readonly floor: () => number;
  /** A monotonic clock. */
  readonly nowMs: () => number;
}

/**
 * The leader's background work. The leader stamps each entry with the log time, a replicated clock by which leases and
 * sessions expire (F5). It also proposes entries to:
 * - open a new cluster,
 * - advance the log time when a lease or session is due to expire,
 * - replicate its settings, and raise the log format once every member supports a newer one,
 * - compact old history, start hash checks, expire keys and trim streams.
 *
 * A term has two phases. From `began` until the term's no-op is applied, `#pendingNoOp` is set and nothing is proposed.
 * From then until `ended`, `#hasCaughtUp` is true, and `next` begins one step at a time.
 */
export class LeaderDuties {
  /** The index of the no-op with which this server has last caught up as the leader. */
  termStartIndex = 0;
  readonly #options: LeaderDutiesOptions;
  readonly #clock = new LogClock();
  /** The no-op that started this term, or null once it is applied. */
  #pendingNoOp: { readonly index: LogIndex; readonly term: Term } | null = null;
  #hasCaughtUp = false;
  /**
   * The value at which log time is paused, or null. It pauses while the disks are too full for lease renewals, as it
   * does without a leader (F5).
   */
  #pausedAtMs: number | null = null;
  /**
   * The replicated settings object that was last found to match this node's settings. The comparison is skipped until
   * that object changes, because comparing on every call would take 1/6 of an idle leader's CPU.
   */
  #matchingSettings: Settings | null = null;
  /** The last proposal of the step in flight. It is cleared when leadership is lost, because no result may ever arrive. */
  #proposalInFlight: LogProposal | null = null;
  /** Whether `#proposalInFlight` raises the log format. */
  #isRaisingFormat = false;
  #upkeep: Upkeep | null = null;
  /** The log time at which this leader last proposed a compaction. */
  #compactedAtMs = -Infinity;
  readonly #rotation: readonly ((machine: DutiesMachine) => Command | null)[] = [
    (machine) => this.#dueClock(machine),
    (machine) => this.#dueCompaction(machine),
    (machine) => this.#dueHashCheck(machine),
    (machine) => this.#dueUpkeep(machine),
  ];
  #nextDuty = 0;

  constructor(options: LeaderDutiesOptions) {
    this.#options = options;
  }

  stampMs(): number {
    return this.#pausedAtMs ?? this.#clock.stampMs(this.#options.nowMs());
  }

  /** Returns the current log time on a leader, otherwise the log time of the last applied entry. */
  logTimeMs(): number {
    return Math.max(this.stampMs(), this.#options.machine()?.logTimeMs ?? 0);
  }

  /** Whether the applied state still lacks an entry that a new cluster needs before it serves. */
  get isOpening(): boolean {
    return this.#options.openingStep() !== null;
  }

  /** Whether this server is the leader and has applied all entries from earlier terms. */
  get hasCaughtUp(): boolean {
    return this.#hasCaughtUp;
  }

  /** The log time, or null until this leader has applied all entries from earlier terms. */
  get leaderTimeMs(): number | null {
    return this.#hasCaughtUp ? this.stampMs() : null;
  }

  /**
   * The current log format. Null unless this server is the leader, has applied all entries from earlier terms, and has
   * no format change in flight.
   */
  get logFormat(): number | null {
    if (!this.#hasCaughtUp || this.#isRaisingFormat) return null;
    return this.#options.machine()?.settings.logFormat ?? null;
  }

  get isLogTimePaused(): boolean {
    return this.#pausedAtMs !== null;
  }

  /** The newest log format that every member supports, or null if that is unknown. */
  get formatOfAll(): number | null {
    return this.#options.formatOfAll();
  }

  /** Called when this server appends the no-op that starts its term as leader. */
  began(index: LogIndex, inTerm: Term): void {
    this.ended();
    this.#pendingNoOp = { index, term: inTerm };
    this.#options.time.began();
  }

  /** Called when this server stops leading. */
  ended(): void {
    this.#clock.deposed();
    this.#options.time.ended();
    this.#pendingNoOp = null;
    this.#hasCaughtUp = false;
    this.#pausedAtMs = null;
    this.#upkeep = null;
    this.#compactedAtMs = -Infinity;
    this.#proposalInFlight = null;
    this.#isRaisingFormat = false;
  }

  applied(index: LogIndex, inTerm: Term): void {
    const noOp = this.#pendingNoOp;
    if (noOp === null || index !== noOp.index) return;
    this.#pendingNoOp = null;
    // Another leader's entry replaced the no-op, so this server is no longer the leader.
    if (inTerm !== noOp.term) return;
    this.#hasCaughtUp = true;
    this.termStartIndex = index;
    this.#clock.elected(this.#options.nowMs(), this.#options.machine()?.logTimeMs ?? 0);
  }

  /** Returns the next command to propose, or null if none is due. */
  next(): LogProposal | null {
    if (!this.#hasCaughtUp) return null;
    this.#pauseOrResumeLogTime();
    if (this.#proposalInFlight !== null) return null;
    const machine = this.#options.machine();
    if (machine === null) return null;
    const command =
      this.#options.openingStep() ??
      this.#dueSettings(machine) ??
      this.#dueLogFormat(machine) ??
      (this.#pausedAtMs === null ? this.#options.time.due() : null) ??
      this.#dueInRotation(machine);
    if (command === null) return null;
    // With authentication on, some commands need an authorized user, so the leader proposes them as `MEMBER_USER`.
    const isAsMember = needsUser(command) && machine.users.enabled;
    return this.#begin(command, isAsMember ? { ...NO_SESSION, user: MEMBER_USER } : NO_SESSION);
  }

  /** Returns the proposals that form one step with the one that `next` has just given. */
  alongside({ command }: LogProposal): LogProposal[] {
    if (command.kind !== "streamUpkeep" || this.#upkeep === null || this.#options.space() <= SPACE.deletes)
      return [];
    return this.#upkeep.streams.alongside(this.stampMs()).map((further) => this.#begin(further, NO_SESSION));
  }

  /** Reports the duties that are behind. A full disk and a restore suspend them, and have findings of their own. */
  report(overdue: OverdueWork, nowMs: number): void {
    const machine = this.#hasCaughtUp ? this.#options.machine() : null;
    const isActive = machine?.calendar.isHeld === false && this.#options.space() >= SPACE.deletes;
    const leasesLateMs = isActive ? this.stampMs() - (machine.nextDueMs ?? Infinity) : 0;
    overdue.observe("lease expiry", isBehind(leasesLateMs), nowMs);
    overdue.observe("key expiry", isActive && isBehind(this.#upkeep?.expiry.lateMs ?? 0), nowMs);
    overdue.observe("stream trimming", isActive && isBehind(this.#upkeep?.streams.lateMs ?? 0), nowMs);
  }

  #begin(command: Command, envelope: Envelope): LogProposal {
    const proposal: LogProposal = new OwnProposal(command, envelope, () => {
      if (this.#proposalInFlight !== proposal) return;
      this.#proposalInFlight = null;
      this.#isRaisingFormat = false;
    });
    this.#proposalInFlight = proposal;
    this.#isRaisingFormat = command.kind === "settingsChange" && command.settings.logFormat !== undefined;
    return proposal;
  }

  /** Returns whether a lease or session expires within this time. */
  isDueWithin(ms: number): boolean {
    return (this.#options.machine()?.nextDueMs ?? Infinity) <= this.stampMs() + ms;
  }

  /** True while a scan for expired keys or for streams to trim is running. The next tick proposes its result. */
  get isScanning(): boolean {
    return this.#upkeep?.isScanning === true;
  }

  #pauseOrResumeLogTime(): void {
    if (this.#options.space() === SPACE.none) this.#pausedAtMs = this.stampMs();
    else if (this.#pausedAtMs !== null) {
      // Restart the clock from the paused value, so that the pause does not count.
      this.#clock.deposed();
      this.#clock.elected(this.#options.nowMs(), this.#pausedAtMs);
      this.#pausedAtMs = null;
      this.#compactedAtMs = -Infinity;
    }
  }

  #dueSettings(machine: DutiesMachine): Command | null {
    if (machine.settings === this.#matchingSettings) return null;
    const settings = settingsToReplicate(this.#options.settings, machine.settings);
    if (!isSame(machine.settings, settings)) return { kind: "settingsChange", settings };
    this.#matchingSettings = machine.settings;
    return null;
  }

  #dueLogFormat(machine: DutiesMachine): Command | null {
    const { logFormat } = machine.settings;
    const formatMax = logFormat < LOG_FORMAT ? this.#options.formatOfAll() : null;
    if (formatMax === null || formatMax <= logFormat) return null;
    return { kind: "settingsChange", settings: { logFormat: Math.min(formatMax, LOG_FORMAT) } };
  }

  /** Each of these duties can be due again after every commit, so they are asked round-robin (F9). */
  #dueInRotation(machine: DutiesMachine): Command | null {
    for (let asked = 0; asked < this.#rotation.length; asked += 1) {
      const command = this.#rotation[this.#nextDuty]?.(machine) ?? null;
      this.#nextDuty = (this.#nextDuty + 1) % this.#rotation.length;
      if (command !== null) return command;
    }
    return null;
  }

  /** Returns a clock entry that lets a lease or session expire. */
  #dueClock(machine: DutiesMachine): Command | null {
    if (this.#pausedAtMs !== null) return null;
    const { nowMs } = this.#options;
    const { nextDueMs } = machine;
    return nextDueMs !== null && this.#clock.untilMs(nextDueMs, nowMs()) === 0 ? { kind: "clock" } : null;
  }

  /**
   * Compacts by age, as etcd's periodic compaction does. Age is counted in log time plus `skippedMs`, the time for
   * which log time stood still (F11). `isHeld` means that a restore has suspended all expiry, including the history's.
   */
  #dueCompaction(machine: DutiesMachine): Command | null {
    const historyKeepMs = this.#options.historyKeepMs();
    const { isHeld, skippedMs } = machine.calendar;
    // History keeps ageing while log time is paused for a full disk, because compacting it may free the disk.
    const nowMs = this.#clock.stampMs(this.#options.nowMs());
    const isTooSoon = nowMs < this.#compactedAtMs + historyKeepMs / COMPACTIONS_PER_KEEP;
    if (historyKeepMs === 0 || isHeld || isTooSoon) return null;
    const revision = machine.revisionAt(nowMs + skippedMs - historyKeepMs);
    if (revision <= this.#options.floor()) return null;
    this.#compactedAtMs = nowMs;
    return { kind: "compact", revision };
  }

  /** A hash check covers one key range if the log format allows that, and otherwise all keys. */
  #dueHashCheck(machine: DutiesMachine): Command | null {
    const { hashCheckDue, nowMs } = this.#options;
    const { logFormat } = machine.settings;
    const wholeCheck: Command = { kind: "hashCheck" };
    const start = formatOf(wholeCheck) <= logFormat ? hashCheckDue(nowMs()) : null;
    if (start === null) return null;
    const partCheck: Command = { kind: "hashPart", start };
    return formatOf(partCheck) <= logFormat ? partCheck : wholeCheck;
  }

  #dueUpkeep(machine: DutiesMachine): Command | null {
    if (machine.settings.logFormat < STREAMS_FORMAT || this.#options.space() < SPACE.deletes) return null;
    if (this.#upkeep?.machine !== machine)
      this.#upkeep = new Upkeep(machine, () => this.#options.time.agreedMs());
    return this.#upkeep.next(this.stampMs());
  }
}

/**
 * Returns the settings to replicate. `streamsMax` is included only if it has changed and the current log format
 * supports streams (F10).
 */
function settingsToReplicate(
  { streamsMax, ...otherSettings }: Partial<Settings>,
  inForce: Settings,
): Partial<Settings> {
  if (streamsMax === undefined || inForce.logFormat < STREAMS_FORMAT) return otherSettings;
  return streamsMax === (inForce.streamsMax ?? DEFAULT_STREAMS_MAX)
    ? otherSettings
    : { ...otherSettings, streamsMax };
}

function isSame(a: Settings, b: Partial<Settings>): boolean {
  return (Object.keys(b) as (keyof Settings)[]).every((name) => a[name] === b[name]);
}

/** Whether this is the result of a command that the leader proposes by itself. */
export function isOwn({ kind }: Pick<CommandResult, "kind">): boolean {
  return kind === "clock" || kind === "settingsChange" || kind === "hashCheck" || kind === "upkeep";
}

/** Whether a restore discards the command's effect. A restore drops all sessions and renews all leases. */
export function isLostOnRestore({ kind }: Pick<CommandResult, "kind">): boolean {
  return (
    kind === "leaseKeepAlive" ||
    kind === "sessionKeepAlive" ||
    kind === "sessionOpen" ||
    kind === "sessionClose"
  );
}
