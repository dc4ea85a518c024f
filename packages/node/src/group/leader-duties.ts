import {
  DEFAULT_STREAMS_MAX,
  LOG_FORMAT,
  LogClock,
  MEMBER_USER,
  NO_SESSION,
  STREAMS_FORMAT,
  encodedSize,
  formatOf,
} from "@raftkv/fsm";
import type { Command, CommandResult, Envelope, Settings, StateMachine } from "@raftkv/fsm";
import { logIndex, term } from "raft-ts";
import type { LogIndex, Term } from "raft-ts";
import type { LeaderCalendar } from "./time/leader-calendar.js";
import { Upkeep } from "./upkeep/upkeep.js";
import { entryBytes } from "./writes/entry-bodies.js";
import type { LogProposal } from "./writes/log-proposal.js";

/** History is compacted at most this often within the time for which it is kept. */
const COMPACTIONS_PER_KEEP = 20;

/** A command that no client asked for. It holds no permit of a client's (C2), and waits for as long as it takes. */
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

  /** Whatever is still to be done is proposed again. */
  refused(): void {
    this.#onDone();
  }
}

export interface LeaderDutiesOptions {
  /** The state machine that is live; null at a witness. */
  readonly machine: () => StateMachine | null;
  /** What this node was configured with: what a leader puts into the log (F1). */
  readonly settings: Omit<Settings, "logFormat">;
  /** The newest format of the log that every member understands; null while that is not known. */
  readonly formatOfAll: () => number | null;
  /** Where the keys begin in which the replicas are to be compared now; null: nowhere. */
  readonly hashCheckDue: (nowMs: number) => Uint8Array | null;
  readonly time: LeaderCalendar;
  /** For how long every revision stays; 0: until somebody has it compacted. */
  readonly historyKeepMs: number;
  /** The compaction floor of the live store. */
  readonly floor: () => number;
  /** A monotonic clock. */
  readonly nowMs: () => number;
}

/**
 * What a leader does of its own: it tells the time in its entries (F5), proposes a clock entry when a lease or a session
 * falls due, puts its settings into the log when others are there, raises the log's format once every member understands
 * the next one, has history compacted that is older than it is to be kept, and sees to keys that expire and to streams.
 */
export class LeaderDuties {
  readonly #options: LeaderDutiesOptions;
  readonly #clock = new LogClock();
  /** The no-op that opened this leadership, until it is applied: before that nothing is due here. */
  #opening: { readonly index: LogIndex; readonly term: Term } | null = null;
  #elected = false;
  /** The machine's settings as they were found to be those wanted: comparing them took a sixth of an idle leader's time. */
  #settled: Settings | null = null;
  /** Its proposal that is under way: the next one waits for it. One of an earlier leadership may wait for its index for ever. */
  #proposed: LogProposal | null = null;
  /** It is one that raises the log's format. */
  #raises = false;
  #upkeep: Upkeep | null = null;
  /** No compaction is proposed before this log time. */
  #compactAtMs = 0;

  constructor(options: LeaderDutiesOptions) {
    this.#options = options;
  }

  /** What an entry that is encoded now carries. */
  stampMs(): number {
    return this.#clock.stampMs(this.#options.nowMs());
  }

  /** Log time as this server knows it: the leader's own, or that of the last entry applied. */
  logTimeMs(): number {
    return Math.max(this.stampMs(), this.#options.machine()?.logTimeMs ?? 0);
  }

  /** Null until this leader has applied everything of former terms. */
  get leaderTimeMs(): number | null {
    return this.#elected ? this.stampMs() : null;
  }

  /**
   * The format that is in force, at a leader that has applied everything of former terms; null while it may be raised by an entry
   * that is not applied yet.
   */
  get logFormat(): number | null {
    if (!this.#elected || this.#raises) return null;
    return this.#options.machine()?.settings.logFormat ?? null;
  }

  /** The newest format that every member understands; null while that is not known. */
  get formatOfAll(): number | null {
    return this.#options.formatOfAll();
  }

  /** This server's own no-op was appended. */
  began(index: LogIndex, inTerm: Term): void {
    this.ended();
    this.#opening = { index, term: inTerm };
    this.#options.time.began();
  }

  ended(): void {
    this.#clock.deposed();
    this.#options.time.ended();
    this.#opening = null;
    this.#elected = false;
    this.#upkeep = null;
    this.#compactAtMs = 0;
    this.#proposed = null;
    this.#raises = false;
  }

  applied(index: LogIndex, inTerm: Term): void {
    const opening = this.#opening;
    if (opening === null || index !== opening.index) return;
    this.#opening = null;
    // Another leader's entry stands there: this one has been deposed, and is about to hear of it.
    if (inTerm !== opening.term) return;
    this.#elected = true;
    this.#clock.elected(this.#options.nowMs(), this.#options.machine()?.logTimeMs ?? 0);
  }

  /** What is to be proposed now; null for nothing. */
  next(): LogProposal | null {
    if (!this.#elected || this.#proposed !== null) return null;
    const machine = this.#options.machine();
    const command = machine === null ? null : (this.#dueCommand(machine) ?? this.#dueUpkeep(machine));
    if (command === null) return null;
    // Clients compact too, so the entry must say that this is the leader's own wish.
    const isAsMember = command.kind === "compact" && machine?.users.enabled === true;
    const envelope = isAsMember ? { ...NO_SESSION, user: MEMBER_USER } : NO_SESSION;
    const proposal: LogProposal = new OwnProposal(command, envelope, () => {
      if (this.#proposed !== proposal) return;
      this.#proposed = null;
      this.#raises = false;
    });
    this.#proposed = proposal;
    this.#raises = command.kind === "settingsChange" && command.settings.logFormat !== undefined;
    return proposal;
  }

  #dueUpkeep(machine: StateMachine): Command | null {
    if (machine.settings.logFormat < STREAMS_FORMAT) return null;
    if (this.#upkeep?.machine !== machine)
      this.#upkeep = new Upkeep(machine, () => this.#options.time.agreedMs());
    return this.#upkeep.next(this.stampMs());
  }

  #dueCommand(machine: StateMachine): Command | null {
    const { formatOfAll, hashCheckDue, nowMs, time } = this.#options;
    if (machine.settings !== this.#settled) {
      const settings = settingsOf(this.#options.settings, machine.settings);
      if (!isSame(machine.settings, settings)) return { kind: "settingsChange", settings };
      this.#settled = machine.settings;
    }
    const { logFormat } = machine.settings;
    const formatMax = logFormat < LOG_FORMAT ? formatOfAll() : null;
    if (formatMax !== null && formatMax > logFormat)
      return { kind: "settingsChange", settings: { logFormat: Math.min(formatMax, LOG_FORMAT) } };
    const ofCalendar = time.due();
    if (ofCalendar !== null) return ofCalendar;
    const { nextDueMs } = machine;
    if (nextDueMs !== null && this.#clock.untilMs(nextDueMs, nowMs()) === 0) return { kind: "clock" };
    const revision = this.#compactionDue(machine);
    if (revision !== null) return { kind: "compact", revision };
    const whole: Command = { kind: "hashCheck" };
    const start = formatOf(whole) <= logFormat ? hashCheckDue(nowMs()) : null;
    if (start === null) return null;
    const part: Command = { kind: "hashPart", start };
    return formatOf(part) <= logFormat ? part : whole;
  }

  /** Returns the revision below which history is older than it has to be kept, as etcd's periodic compaction does; null if it is gone. */
  #compactionDue(machine: StateMachine): number | null {
    const { floor, historyKeepMs } = this.#options;
    const { isHeld, skippedMs } = machine.calendar;
    const nowMs = this.stampMs();
    if (historyKeepMs === 0 || isHeld || nowMs < this.#compactAtMs) return null;
    const revision = machine.revisionAt(nowMs + skippedMs - historyKeepMs);
    if (revision <= floor()) return null;
    this.#compactAtMs = nowMs + historyKeepMs / COMPACTIONS_PER_KEEP;
    return revision;
  }
}

/** `streamsMax` goes into the log only where it differs from what holds, and not before its format is in force (F10). */
function settingsOf({ streamsMax, ...older }: Partial<Settings>, inForce: Settings): Partial<Settings> {
  if (streamsMax === undefined || inForce.logFormat < STREAMS_FORMAT) return older;
  return streamsMax === (inForce.streamsMax ?? DEFAULT_STREAMS_MAX) ? older : { ...older, streamsMax };
}

function isSame(a: Settings, b: Partial<Settings>): boolean {
  return (Object.keys(b) as (keyof Settings)[]).every((name) => a[name] === b[name]);
}

/** Of an entry that a leader proposed of its own. */
export function isOwn({ kind }: CommandResult): boolean {
  return kind === "clock" || kind === "settingsChange" || kind === "hashCheck" || kind === "upkeep";
}
