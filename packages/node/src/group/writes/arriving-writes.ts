import { clearTimeout, performance, setTimeout, type Timer } from "@raftkv/base/timers";
import { Linger } from "./linger.js";
import type { LogProposal } from "./log-proposal.js";
import { STOPPING, overloaded } from "../../base/refusals.js";

/**
 * The longest that writes wait for the leader's busy disk. The wait is short because the followers can commit the
 * writes without that disk (thesis §10.2.1).
 */
const DISK_WAIT_MS_MAX = 3;
/**
 * A batch with at least this many writes forwarded by other members is called a "crowd". After a crowd, further
 * forwarded writes wait until the crowd is answered, so that they form one large batch and save CPU time. A smaller
 * batch means that the load is light, so no such wait follows it.
 */
const CROWD_WRITES = 8;
/** The most bytes proposed per turn. The log accepts 512 MiB at a time, and the margin allows for one huge write. */
const TURN_BYTES_MAX = 128 * 1024 * 1024;
const TIMER_RESOLUTION_MS = 1;
const TOO_LATE = overloaded("the write's deadline passed while it waited for a batch: nothing was done");

/**
 * Batches writes before they are proposed, because a batch needs only one message, sync and acknowledgement per
 * follower. A batch is proposed when none of these reasons to wait is left:
 * - The local disk is busy, so the log could not store the writes any sooner.
 * - More writes are expected (see `Linger`).
 * - All its writes were forwarded, and the previous batch was a crowd that is not answered yet (see `CROWD_WRITES`).
 *
 * A single client with one write in flight never waits, unless the local disk is still syncing its previous write.
 */
export class ArrivingWrites {
  /** Schedules a turn, in which `take` is called again. */
  readonly #wake: () => void;
  readonly #nowMs: () => number;
  readonly #linger: Linger;
  readonly #crowdWaitMsMax: number;
  #timer: Timer | null = null;
  #timerDueMs = 0;
  #waiting: LogProposal[] = [];
  /** The number of log writes with entries that have not been synced yet. */
  #unsyncedLogWrites = 0;
  /** When writes started waiting for the busy disk, or null if none are waiting for it. */
  #diskWaitSinceMs: number | null = null;
  /** The session id if all writes of the last batch were pipelined by a single session, otherwise 0. */
  #pipelineSession = 0;
  /** The number of forwarded writes in `#waiting`. */
  #forwardedCount = 0;
  /** Whether the last batch had at least `CROWD_WRITES` forwarded writes. */
  #wasLastBatchCrowd = false;
  /** When writes started waiting for the previous crowd to be answered, or null if none are waiting. */
  #crowdWaitSinceMs: number | null = null;

  constructor(lingerMsMax: number, wake: () => void, nowMs = (): number => performance.now()) {
    this.#linger = new Linger(lingerMsMax);
    this.#crowdWaitMsMax = lingerMsMax;
    this.#wake = wake;
    this.#nowMs = nowMs;
  }

  add(proposal: LogProposal): void {
    this.#waiting.push(proposal);
    if (proposal.isPassedOn === true) this.#forwardedCount += 1;
  }

  /** Notes that the log has started writing entries. A call to `synced` must follow. */
  writing(): void {
    this.#unsyncedLogWrites += 1;
  }

  synced(): void {
    this.#unsyncedLogWrites -= 1;
  }

  /**
   * Returns the writes to propose in this turn, or null if there are none. It must be called in every turn.
   * `unanswered` is the number of writes taken earlier that have not been answered yet. Writes whose deadline has
   * passed are rejected and have no effect (C1).
   */
  take(unanswered: number): readonly LogProposal[] | null {
    const nowMs = this.#nowMs();
    // Writes sent directly to the leader do not wait for a crowd of forwarded writes.
    const isCrowd = this.#wasLastBatchCrowd && this.#forwardedCount === this.#waiting.length;
    // `Linger` is called even if no write waits, because it counts the answers of every turn.
    const lingerMs = this.#linger.waitMs(this.#lingeringCount(), unanswered, nowMs, isCrowd);
    if (this.#waiting.length === 0) return null;
    const crowdWaitMs = isCrowd && unanswered > 0 ? this.#crowdWaitMs(nowMs) : 0;
    const leftMs = Math.max(lingerMs, crowdWaitMs, this.#diskWaitMs(nowMs));
    if (leftMs > 0) {
      this.#wakeIn(leftMs, nowMs);
      return null;
    }
    const proposals = refuseExpired(this.#closeBatch(nowMs), nowMs);
    return proposals.length === 0 ? null : this.#limitToTurn(proposals);
  }

  /** Returns how many writes may wait for more. Those of a lone pipelining client do not, as it has batched them. */
  #lingeringCount(): number {
    const isSinglePipeline =
      this.#pipelineSession !== 0 && pipelineSessionOf(this.#waiting) === this.#pipelineSession;
    return isSinglePipeline ? 0 : this.#waiting.length;
  }

  /** Returns the waiting writes, and ends all waits. */
  #closeBatch(nowMs: number): readonly LogProposal[] {
    const batch = this.#waiting;
    this.#waiting = [];
    this.#diskWaitSinceMs = null;
    this.#crowdWaitSinceMs = null;
    this.#wasLastBatchCrowd = this.#forwardedCount >= CROWD_WRITES;
    this.#forwardedCount = 0;
    this.#pipelineSession = pipelineSessionOf(batch);
    this.#stopTimer();
    this.#linger.leave(batch.length, nowMs);
    return batch;
  }

  /** Returns as many proposals as the log accepts at a time, and keeps the rest for the next turn. */
  #limitToTurn(proposals: readonly LogProposal[]): readonly LogProposal[] {
    let bytes = 0;
    const end = proposals.findIndex((proposal, i) => (bytes += proposal.bytes) > TURN_BYTES_MAX && i > 0);
    if (end === -1) return proposals;
    // Rejecting an expired write in `take` may have admitted a new one to `#waiting`, so keep those writes too.
    this.#waiting = [...proposals.slice(end), ...this.#waiting];
    this.#wake();
    return proposals.slice(0, end);
  }

  abandon(): void {
    this.#stopTimer();
    const proposals = this.#waiting;
    this.#waiting = [];
    for (const proposal of proposals) proposal.refused(STOPPING);
  }

  #wakeIn(ms: number, nowMs: number): void {
    const dueMs = nowMs + ms;
    if (this.#timer !== null && this.#timerDueMs < dueMs + TIMER_RESOLUTION_MS) return;
    this.#stopTimer();
    this.#timerDueMs = dueMs;
    this.#timer = setTimeout(() => {
      this.#timer = null;
      this.#wake();
    }, ms);
  }

  #stopTimer(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
  }

  /**
   * Returns how much longer writes may wait for the previous crowd to be answered. Forwarded writes arrive in many
   * small groups, and without this wait each group would become a batch of its own.
   */
  #crowdWaitMs(nowMs: number): number {
    this.#crowdWaitSinceMs ??= nowMs;
    return this.#crowdWaitSinceMs + this.#crowdWaitMsMax - nowMs;
  }

  #diskWaitMs(nowMs: number): number {
    if (this.#unsyncedLogWrites === 0) return 0;
    this.#diskWaitSinceMs ??= nowMs;
    return this.#diskWaitSinceMs + DISK_WAIT_MS_MAX - nowMs;
  }
}

/** Refuses the writes whose deadline has passed, and returns the others. */
function refuseExpired(batch: readonly LogProposal[], nowMs: number): readonly LogProposal[] {
  const proposals = batch.filter(({ expiresAtMs }) => expiresAtMs > nowMs);
  if (proposals.length < batch.length)
    for (const proposal of batch) if (proposal.expiresAtMs <= nowMs) proposal.refused(TOO_LATE);
  return proposals;
}

/** Returns the session if all the writes belong to one session's pipeline (each names a predecessor), otherwise 0. */
function pipelineSessionOf(writes: readonly LogProposal[]): number {
  const session = writes[0]?.envelope.session ?? 0;
  for (const { envelope } of writes) if (envelope.predecessor === 0 || envelope.session !== session) return 0;
  return session;
}
