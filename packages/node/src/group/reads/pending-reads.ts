import { ByNumber } from "@raftkv/protocol";
import type { SurveyMessage } from "@raftkv/protocol";
import type { LogIndex, ReadGrant, ServerId } from "raft-ts";
import type { AppliedSurvey } from "./applied-survey.js";
import type { ReadSubject, UnappliedEntries } from "./unapplied-entries.js";

/** Permission to serve a linearizable read. */
export interface ReadPermit {
  /**
   * Whether the result may be sent. Call this after reading, in the same event-loop turn as the reply, because the
   * lease may have expired while the process was paused (R19). On false, a majority must confirm the read again.
   */
  isValid(): boolean;
}

/** The permit for reads that need no lease: those confirmed by a majority, and those that may be stale. */
export const LASTING_PERMIT: ReadPermit = { isValid: () => true };

const EXPIRY_INTERVAL_MS = 50;

/** A pending read. It ends with exactly one call to either `granted` or `refused`. */
export interface ReadRequest {
  /** The client's deadline, in monotonic milliseconds. */
  readonly expiresAtMs?: number;
  /** The key or revision being read, if known. The read then waits only for entries that could affect it (R28). */
  readonly subject?: ReadSubject | null;
  /** Called once the store reflects every relevant write that was acknowledged before the read arrived. */
  granted(permit: ReadPermit): void;
  /** `isLate` is true if the deadline has passed. */
  refused(isLate?: boolean): void;
}

/**
 * The ids for the reads that arrived in one event-loop turn, or null where there were none. A leader lease may confirm
 * the reads under `readId`, but only a majority may confirm those under `byMajorityId`.
 */
export interface TurnOfReads {
  readonly readId: number | null;
  readonly byMajorityId: number | null;
}

interface AskedReads {
  readonly readId: number;
  readonly reads: ReadRequest[];
}

const NO_READS: TurnOfReads = { readId: null, byMajorityId: null };

export interface PendingReadsOptions {
  readonly leaseHolds: (grant: ReadGrant) => boolean;
  /** Lets a read skip entries that cannot affect it (R28). Without it, every read waits for its read index. */
  readonly unapplied?: UnappliedEntries;
  /** Asks the other members how far they have applied (R29). It is used only while the store is making no progress. */
  readonly survey?: AppliedSurvey;
}

/** Reads that received their read index together. */
interface GrantedReads {
  readonly grant: ReadGrant;
  /** The first survey round that started after these reads arrived. */
  readonly round: number;
  reads: ReadRequest[];
}

/**
 * Queues linearizable reads. The reads of one event-loop turn share a read id, and so a quorum round (R18).
 *
 * A read is in `#arriving` until the turn ends, in `#asked` until the Raft core grants a read index, and in `#waiting`
 * until the store has applied that index. If a slow entry stalls the store, a read may be granted earlier (R28, R29).
 */
export class PendingReads {
  readonly #leaseHolds: (grant: ReadGrant) => boolean;
  readonly #unapplied: UnappliedEntries | null;
  readonly #survey: AppliedSurvey | null;
  /** Whether the store has applied nothing between the last two ticks, or since. */
  #isStoreStill = false;
  #arriving: ReadRequest[] = [];
  #arrivingByMajority: ReadRequest[] = [];
  #lastReadId = 0;
  readonly #asked = new ByNumber<AskedReads>();
  /** Granted reads whose index has not been applied yet. The list is short, with one element per turn. */
  #waiting: GrantedReads[] = [];
  #byLease = 0;
  #leaseEnded = 0;
  #lastExpiryMs = 0;

  constructor({ leaseHolds, survey, unapplied }: PendingReadsOptions) {
    this.#survey = survey ?? null;
    this.#unapplied = unapplied ?? null;
    this.#leaseHolds = leaseHolds;
  }

  add(read: ReadRequest): void {
    this.#arriving.push(read);
  }

  addByMajority(read: ReadRequest): void {
    this.#arrivingByMajority.push(read);
  }

  get size(): number {
    let size = this.#arriving.length + this.#arrivingByMajority.length;
    for (const { reads } of this.#asked.values()) size += reads.length;
    for (const { reads } of this.#waiting) size += reads.length;
    return size;
  }

  /** The number of reads granted by the leader lease, and the number whose lease expired before the reply. */
  get leases(): { readonly granted: number; readonly ended: number } {
    return { granted: this.#byLease, ended: this.#leaseEnded };
  }

  get firstReadIndex(): LogIndex | null {
    return this.#survey?.firstReadIndex ?? null;
  }

  /** Assigns read ids to the reads that arrived in this turn. */
  takeTurn(): TurnOfReads {
    if (this.#arriving.length === 0 && this.#arrivingByMajority.length === 0) return NO_READS;
    const turn = { readId: this.#take(this.#arriving), byMajorityId: this.#take(this.#arrivingByMajority) };
    this.#arriving = [];
    this.#arrivingByMajority = [];
    return turn;
  }

  granted(grant: ReadGrant, appliedIndex: LogIndex): void {
    this.#survey?.granted(grant);
    const reads = this.#asked.take(grant.readId)?.reads;
    if (reads === undefined) return;
    if (grant.leaseEndMicros !== null) this.#byLease += reads.length;
    if (grant.index <= appliedIndex) {
      this.#grant(grant, reads);
      return;
    }
    const granted = { grant, round: this.#survey?.nextRound ?? Infinity, reads };
    this.#letPass(granted);
    if (granted.reads.length === 0) return;
    this.#waiting.push(granted);
    if (this.#isStoreStill) this.#askOthers();
  }

  rejected(readId: number): void {
    this.#survey?.rejected(readId);
    for (const read of this.#asked.take(readId)?.reads ?? []) read.refused();
  }

  applied(index: LogIndex): void {
    this.#isStoreStill = false;
    if (this.#waiting.length === 0) return;
    const ready = this.#waiting.filter(({ grant }) => grant.index <= index);
    if (ready.length === 0) return;
    this.#waiting = this.#waiting.filter(({ grant }) => grant.index > index);
    for (const { grant, reads } of ready) this.#grant(grant, reads);
  }

  /** Handles another member's survey request or response (R29). */
  surveyed(from: ServerId, message: SurveyMessage): void {
    this.#survey?.received(from, message);
    if (message.kind === "surveyResponse") this.#grantSurveyed();
  }

  /**
   * Lets reads bypass an entry that is slow to apply (R28, R29), and fails reads whose deadline has passed. Without the
   * deadline, a read would wait forever if no majority responds or the disk has no room for new entries (W12).
   */
  tick(nowMs: number): void {
    this.#survey?.tick();
    if (this.#waiting.length > 0) this.#isStoreStill = this.#unapplied?.tick() === true;
    if (this.#waiting.length > 0 && this.#isStoreStill) {
      for (const granted of this.#waiting) this.#letPass(granted);
      this.#waiting = this.#waiting.filter(({ reads }) => reads.length > 0);
      if (this.#waiting.length > 0) this.#askOthers();
    }
    if (nowMs - this.#lastExpiryMs < EXPIRY_INTERVAL_MS) return;
    this.#lastExpiryMs = nowMs;
    const late: ReadRequest[] = [];
    for (const { readId, reads } of this.#asked.values()) {
      takeLate(reads, nowMs, late);
      if (reads.length === 0) this.#asked.delete(readId);
    }
    for (const { reads } of this.#waiting) takeLate(reads, nowMs, late);
    this.#waiting = this.#waiting.filter(({ reads }) => reads.length > 0);
    for (const read of late) read.refused(true);
  }

  abandon(): void {
    const all = [
      this.#arriving,
      this.#arrivingByMajority,
      ...this.#asked.values().map(({ reads }) => reads),
      ...this.#waiting.map((waiting) => waiting.reads),
    ];
    this.#arriving = [];
    this.#arrivingByMajority = [];
    this.#asked.clear();
    this.#waiting = [];
    for (const reads of all) for (const read of reads) read.refused();
  }

  #take(reads: ReadRequest[]): number | null {
    if (reads.length === 0) return null;
    this.#lastReadId += 1;
    this.#asked.set(this.#lastReadId, { readId: this.#lastReadId, reads });
    return this.#lastReadId;
  }

  /** Grants the reads that the unapplied entries cannot affect. The other reads stay in `granted.reads`. */
  #letPass(granted: GrantedReads): void {
    const mayPass = this.#unapplied?.passing(granted.grant.index) ?? null;
    if (mayPass === null) return;
    const passing: ReadRequest[] = [];
    const staying: ReadRequest[] = [];
    for (const read of granted.reads) (mayPass(read.subject ?? null) ? passing : staying).push(read);
    granted.reads = staying;
    this.#grant(granted.grant, passing);
  }

  #askOthers(): void {
    this.#survey?.ask();
    // A single-node cluster has no responses to wait for.
    this.#grantSurveyed();
  }

  /** Grants the reads for which the survey shows that no member was ahead of this store (R29). */
  #grantSurveyed(): void {
    const outcome = this.#waiting.length === 0 ? null : (this.#survey?.outcome() ?? null);
    if (outcome === null) return;
    const isCovered = ({ grant, round }: GrantedReads): boolean =>
      round <= outcome.round && grant.term === outcome.term;
    const ready = this.#waiting.filter(isCovered);
    this.#waiting = this.#waiting.filter((granted) => !isCovered(granted));
    for (const granted of ready) this.#grant(granted.grant, granted.reads);
  }

  #grant(grant: ReadGrant, reads: readonly ReadRequest[]): void {
    const permit = grant.leaseEndMicros === null ? LASTING_PERMIT : this.#permitOf(grant);
    for (const read of reads) read.granted(permit);
  }

  #permitOf(grant: ReadGrant): ReadPermit {
    return {
      isValid: () => {
        const holds = this.#leaseHolds(grant);
        if (!holds) this.#leaseEnded += 1;
        return holds;
      },
    };
  }
}

/** Moves the reads whose deadline has passed from `reads` to `late`. */
function takeLate(reads: ReadRequest[], nowMs: number, late: ReadRequest[]): void {
  let left = 0;
  for (const read of reads) {
    if ((read.expiresAtMs ?? Infinity) <= nowMs) late.push(read);
    else reads[left++] = read;
  }
  reads.length = left;
}
