import { simulator } from "@raftkv/base";
import { ByNumber } from "@raftkv/protocol";
import type { SurveyMessage } from "@raftkv/protocol/peer";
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
export const TIMELESS_PERMIT: ReadPermit = { isValid: () => true };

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

interface ReadBatch {
  readonly readId: number;
  readonly reads: ReadRequest[];
}

const NO_READS: TurnOfReads = { readId: null, byMajorityId: null };

export interface PendingReadsOptions {
  readonly leaseHolds: (grant: ReadGrant) => boolean;
  /** Lets a read skip entries that cannot affect it (R28). Without it, every read waits for its read index. */
  readonly unapplied?: Pick<UnappliedEntries, "tick" | "passing">;
  /** Asks the other members how far they have applied (R29). It is used only while the store is making no progress. */
  readonly survey?: AppliedSurvey;
}

/** Reads that received their read index together. */
interface IndexedBatch {
  readonly grant: ReadGrant;
  /** The first survey round that started after these reads arrived. */
  readonly round: number;
  reads: ReadRequest[];
}

/**
 * Queues linearizable reads. The reads of one event-loop turn share a read id, and so a quorum round (R18).
 *
 * A read is in `#arriving` until the turn ends, in `#awaitingIndex` until the Raft core grants a read index, and in
 * `#awaitingApply` until the store has applied that index. If a slow entry stalls the store, a read may be granted
 * earlier (R28, R29).
 */
export class PendingReads {
  readonly #leaseHolds: (grant: ReadGrant) => boolean;
  readonly #unapplied: NonNullable<PendingReadsOptions["unapplied"]> | null;
  readonly #survey: AppliedSurvey | null;
  /** Whether the store has applied nothing between the last two ticks, or since. */
  #isStoreStalled = false;
  #arriving: ReadRequest[] = [];
  #arrivingByMajority: ReadRequest[] = [];
  #lastReadId = 0;
  readonly #awaitingIndex = new ByNumber<ReadBatch>();
  /** Batches whose read index has not been applied yet. The list is short, with one element per turn. */
  #awaitingApply: IndexedBatch[] = [];
  #leaseGrantCount = 0;
  #leaseEndedCount = 0;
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
    for (const { reads } of this.#awaitingIndex.values()) size += reads.length;
    for (const { reads } of this.#awaitingApply) size += reads.length;
    return size;
  }

  /** The number of reads granted by the leader lease, and the number whose lease expired before the reply. */
  get leases(): { readonly granted: number; readonly ended: number } {
    return { granted: this.#leaseGrantCount, ended: this.#leaseEndedCount };
  }

  get firstReadIndex(): LogIndex | null {
    return this.#survey?.firstReadIndex ?? null;
  }

  /** Assigns read ids to the reads that arrived in this turn. */
  takeTurn(): TurnOfReads {
    if (this.#arriving.length === 0 && this.#arrivingByMajority.length === 0) return NO_READS;
    const turn = {
      readId: this.#assignReadId(this.#arriving),
      byMajorityId: this.#assignReadId(this.#arrivingByMajority),
    };
    this.#arriving = [];
    this.#arrivingByMajority = [];
    return turn;
  }

  /** Takes the core's read index for a batch. The reads themselves are granted once the store is ready for them. */
  granted(grant: ReadGrant, appliedIndex: LogIndex): void {
    this.#survey?.granted(grant);
    const reads = this.#awaitingIndex.take(grant.readId)?.reads;
    if (reads === undefined) return;
    if (grant.leaseEndMicros !== null) this.#leaseGrantCount += reads.length;
    if (grant.index <= appliedIndex) {
      this.#grant(grant, reads);
      return;
    }
    const batch = { grant, round: this.#survey?.nextRound ?? Infinity, reads };
    this.#grantUnaffected(batch);
    if (batch.reads.length === 0) return;
    this.#awaitingApply.push(batch);
    if (this.#isStoreStalled) this.#startSurvey();
  }

  rejected(readId: number): void {
    this.#survey?.rejected(readId);
    for (const read of this.#awaitingIndex.take(readId)?.reads ?? []) read.refused();
  }

  applied(index: LogIndex): void {
    this.#isStoreStalled = false;
    if (this.#awaitingApply.length === 0) return;
    const readyBatches = this.#awaitingApply.filter(({ grant }) => grant.index <= index);
    if (readyBatches.length === 0) return;
    this.#awaitingApply = this.#awaitingApply.filter(({ grant }) => grant.index > index);
    for (const { grant, reads } of readyBatches) this.#grant(grant, reads);
  }

  /** Handles another member's survey request or response (R29). */
  surveyed(from: ServerId, message: SurveyMessage): void {
    this.#survey?.received(from, message);
    if (message.kind === "surveyResponse") this.#grantSurveyed();
  }

  /**
   * Lets reads bypass an entry that is slow to apply (R28, R29), and fails reads whose deadline has passed. Without the
   * deadline, a read would wait forever if no majority responds or the disk has no space for new entries (W12).
   */
  tick(nowMs: number): void {
    this.#survey?.tick();
    if (this.#awaitingApply.length > 0) {
      this.#isStoreStalled = this.#unapplied?.tick() === true;
      if (this.#isStoreStalled) this.#bypassStalledStore();
    }
    if (nowMs - this.#lastExpiryMs >= EXPIRY_INTERVAL_MS) this.#refuseLate(nowMs);
  }

  #bypassStalledStore(): void {
    for (const batch of this.#awaitingApply) this.#grantUnaffected(batch);
    this.#awaitingApply = this.#awaitingApply.filter(({ reads }) => reads.length > 0);
    if (this.#awaitingApply.length > 0) this.#startSurvey();
  }

  #refuseLate(nowMs: number): void {
    this.#lastExpiryMs = nowMs;
    const late: ReadRequest[] = [];
    for (const { readId, reads } of this.#awaitingIndex.values()) {
      takeLate(reads, nowMs, late);
      if (reads.length === 0) this.#awaitingIndex.delete(readId);
    }
    for (const { reads } of this.#awaitingApply) takeLate(reads, nowMs, late);
    this.#awaitingApply = this.#awaitingApply.filter(({ reads }) => reads.length > 0);
    simulator?.mark("R18: a read waits until its deadline", late.length > 0);
    for (const read of late) read.refused(true);
  }

  abandon(): void {
    const all = [
      this.#arriving,
      this.#arrivingByMajority,
      ...this.#awaitingIndex.values().map(({ reads }) => reads),
      ...this.#awaitingApply.map((batch) => batch.reads),
    ];
    this.#arriving = [];
    this.#arrivingByMajority = [];
    this.#awaitingIndex.clear();
    this.#awaitingApply = [];
    for (const reads of all) for (const read of reads) read.refused();
  }

  #assignReadId(reads: ReadRequest[]): number | null {
    if (reads.length === 0) return null;
    this.#lastReadId += 1;
    this.#awaitingIndex.set(this.#lastReadId, { readId: this.#lastReadId, reads });
    return this.#lastReadId;
  }

  /** Grants the reads that the unapplied entries cannot affect. The other reads stay in `batch.reads`. */
  #grantUnaffected(batch: IndexedBatch): void {
    const mayPass = this.#unapplied?.passing(batch.grant.index) ?? null;
    if (mayPass === null) return;
    const passing: ReadRequest[] = [];
    const staying: ReadRequest[] = [];
    for (const read of batch.reads) (mayPass(read.subject ?? null) ? passing : staying).push(read);
    batch.reads = staying;
    this.#grant(batch.grant, passing);
  }

  #startSurvey(): void {
    this.#survey?.ask();
    // A single-node cluster has no responses to wait for.
    this.#grantSurveyed();
  }

  /** Grants the reads for which the survey shows that no member was ahead of this store (R29). */
  #grantSurveyed(): void {
    const outcome = this.#awaitingApply.length === 0 ? null : (this.#survey?.outcome() ?? null);
    if (outcome === null) return;
    const isCovered = ({ grant, round }: IndexedBatch): boolean =>
      round <= outcome.round && grant.term === outcome.term;
    const readyBatches = this.#awaitingApply.filter(isCovered);
    this.#awaitingApply = this.#awaitingApply.filter((batch) => !isCovered(batch));
    simulator?.mark("R29: a read is answered early", readyBatches.length > 0);
    simulator?.mark(
      "R29: a range or a transaction is answered early",
      readyBatches.some(({ reads }) => reads.some(({ subject }) => subject?.key === undefined)),
    );
    simulator?.mark(
      "R29: a read waits for a later round",
      this.#awaitingApply.some(({ round }) => round > outcome.round),
    );
    for (const batch of readyBatches) this.#grant(batch.grant, batch.reads);
  }

  #grant(grant: ReadGrant, reads: readonly ReadRequest[]): void {
    const permit = grant.leaseEndMicros === null ? TIMELESS_PERMIT : this.#permitOf(grant);
    for (const read of reads) read.granted(permit);
  }

  #permitOf(grant: ReadGrant): ReadPermit {
    return {
      isValid: () => {
        const holds = this.#leaseHolds(grant);
        simulator?.mark("R19: a read is answered under a lease", holds);
        simulator?.mark("R19: a lease ends during a read", !holds);
        if (!holds) this.#leaseEndedCount += 1;
        return holds;
      },
    };
  }
}

/** Moves the reads whose deadline has passed from `reads` to `late`. */
function takeLate(reads: ReadRequest[], nowMs: number, late: ReadRequest[]): void {
  let keptCount = 0;
  for (const read of reads) {
    if ((read.expiresAtMs ?? Infinity) <= nowMs) late.push(read);
    else reads[keptCount++] = read;
  }
  reads.length = keptCount;
}
