import { ByNumber } from "@raftkv/protocol";
import type { SurveyMessage } from "@raftkv/protocol";
import type { LogIndex, ReadGrant, ServerId } from "raft-ts";
import type { AppliedSurvey } from "./applied-survey.js";
import type { ReadSubject, UnappliedEntries } from "./unapplied-entries.js";

/** The leave to read. */
export interface ReadPermit {
  /**
   * Whether what was read since may be answered: to be asked behind every reading, in the turn of the answer. A lease may have
   * ended meanwhile, while this process stood still (R19); the read is then asked for again, by majority.
   */
  isValid(): boolean;
}

/** Of what a majority has confirmed, and of what may be stale. */
export const LASTING_PERMIT: ReadPermit = { isValid: () => true };

/** How often they are looked at for those that nobody waits for any more. */
const EXPIRY_INTERVAL_MS = 50;

/** A read that waits for its turn. It is told exactly once how it went. */
export interface ReadRequest {
  /** Monotonic milliseconds after which nobody waits for it any more. */
  readonly expiresAtMs?: number;
  /** What it reads, if that is known. It then waits only for entries that could change its answer (R28). */
  readonly subject?: ReadSubject | null;
  /** The state may be read now: it shows every write that was acknowledged before the read came, or all of them that bear on `subject`. */
  granted(permit: ReadPermit): void;
  /** `isLate`: since its time is over. */
  refused(isLate?: boolean): void;
}

/** The reads of one turn, each kind by an id of its own; null: there are none. */
export interface TurnOfReads {
  readonly readId: number | null;
  readonly byMajorityId: number | null;
}

/** The reads that share an id. */
interface AskedReads {
  readonly readId: number;
  readonly reads: ReadRequest[];
}

const NO_READS: TurnOfReads = { readId: null, byMajorityId: null };

export interface PendingReadsOptions {
  /** See `Raft.leaseHolds`. */
  readonly leaseHolds: (grant: ReadGrant) => boolean;
  /** Without it every read waits until its index is applied. */
  readonly unapplied?: UnappliedEntries;
  /** It is asked only while `unapplied` finds that the store stands still. */
  readonly survey?: AppliedSurvey;
}

/** Reads that were granted together. */
interface GrantedReads {
  readonly grant: ReadGrant;
  /** The first round of the survey that began after they came. */
  readonly round: number;
  reads: ReadRequest[];
}

/** Linearizable reads: those of one turn share one read id, and all that wait share one confirmation round (R18). */
export class PendingReads {
  readonly #leaseHolds: (grant: ReadGrant) => boolean;
  readonly #unapplied: UnappliedEntries | null;
  readonly #survey: AppliedSurvey | null;
  #isStoreStill = false;
  #arriving: ReadRequest[] = [];
  /** Reads that no lease may grant. */
  #arrivingByMajority: ReadRequest[] = [];
  #lastReadId = 0;
  readonly #asked = new ByNumber<AskedReads>();
  /** Granted, but their index is not applied yet. Few: one for each turn. */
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

  /** Reads that a lease granted, and how often it was found to have ended before the answer. Since the start. */
  get leases(): { readonly granted: number; readonly ended: number } {
    return { granted: this.#byLease, ended: this.#leaseEnded };
  }

  /** See `AppliedSurvey.firstReadIndex`. */
  get firstReadIndex(): LogIndex | null {
    return this.#survey?.firstReadIndex ?? null;
  }

  /** The read ids for everything that came in this turn. */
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

  /** Takes another member's question or answer about how far the log is applied (R29). */
  surveyed(from: ServerId, message: SurveyMessage): void {
    this.#survey?.received(from, message);
    if (message.kind === "surveyResponse") this.#grantSurveyed();
  }

  /**
   * Lets reads pass an entry that takes long to apply (R28, R29), and refuses those that nobody waits for any more. What they are to show
   * may never come: no majority answers, or this server's disk has no room for the entries that it lacks (W12).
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
      // The answer may never come either.
      if (reads.length === 0) this.#asked.delete(readId);
    }
    for (const { reads } of this.#waiting) takeLate(reads, nowMs, late);
    // What is to be shown may never come.
    this.#waiting = this.#waiting.filter(({ reads }) => reads.length > 0);
    for (const read of late) read.refused(true);
  }

  /** The node stops. */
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

  /** Grants those that the unapplied entries cannot affect, and leaves the others in `granted`. */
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
    // A cluster of one has nobody to wait for.
    this.#grantSurveyed();
  }

  /** Grants those for which no member was ahead of this store when they came (R29). */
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

/** Moves those whose time is over from `reads` to `late`. */
function takeLate(reads: ReadRequest[], nowMs: number, late: ReadRequest[]): void {
  let left = 0;
  for (const read of reads) {
    if ((read.expiresAtMs ?? Infinity) <= nowMs) late.push(read);
    else reads[left++] = read;
  }
  reads.length = left;
}
