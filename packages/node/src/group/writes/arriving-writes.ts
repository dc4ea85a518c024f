import { clearTimeout, performance, setTimeout, type Timer } from "@raftkv/protocol/timers";
import { Linger } from "./linger.js";
import type { LogProposal } from "./log-proposal.js";
import { STOPPING, overloaded } from "../../base/refusals.js";

/** A disk that takes longer than this for a batch holds nobody up: the followers' disks may be enough (thesis §10.2.1). */
const HOLD_MS_MAX = 3;
/** Fewer writes in a batch leave the processors idle, so batches that overlap serve them better. */
const CROWD_WRITES = 8;
/** The log takes 512 MiB at one time, and one write may have most of that. */
const TURN_BYTES_MAX = 128 * 1024 * 1024;
/** Timers are no more exact than this. */
const EXACT_TO_MS = 1;
const TOO_LATE = overloaded("its deadline passed while it waited for others: nothing was done");

/**
 * Writes that are not proposed yet: those of this turn, those that came while this server's own disk was busy, and those that
 * others are about to follow (see `Linger`). The log would not begin to write them sooner while it is busy, and together they
 * are one message to each follower, one sync there, one acknowledgement and one commit.
 * The linger is not fixed: a client that is alone and has one write under way does not wait, unless its answer came from the followers' disks before this one's was done.
 */
export class ArrivingWrites {
  /** Asks for a turn, in which `take` is asked again. */
  readonly #wake: () => void;
  readonly #nowMs: () => number;
  readonly #linger: Linger;
  readonly #behindMsMax: number;
  #timer: Timer | null = null;
  #timerDueMs = 0;
  #waiting: LogProposal[] = [];
  /** Writes with entries that are on their way to the disk. */
  #unsynced = 0;
  /** The time since which the busy disk holds writes back; null while it holds none. */
  #heldSinceMs: number | null = null;
  /** The session of the writes that left last, if they all were batches of a pipeline; 0 otherwise. */
  #pipelineSession = 0;
  /** So many of the writes that came since the last batch were passed on by members. */
  #passedOn = 0;
  /** The batch that left last had a crowd of such writes. */
  #hasCrowdLeft = false;
  /** The time since which writes wait for that crowd's answers; null while none do. */
  #behindSinceMs: number | null = null;

  constructor(lingerMsMax: number, wake: () => void, nowMs = (): number => performance.now()) {
    this.#linger = new Linger(lingerMsMax);
    this.#behindMsMax = lingerMsMax;
    this.#wake = wake;
    this.#nowMs = nowMs;
  }

  add(proposal: LogProposal): void {
    this.#waiting.push(proposal);
    if (proposal.isPassedOn === true) this.#passedOn += 1;
  }

  /** Entries begin their way to the disk; `synced` follows. */
  writing(): void {
    this.#unsynced += 1;
  }

  synced(): void {
    this.#unsynced -= 1;
  }

  /**
   * What is to be proposed in this turn; null for nothing. To be asked in every turn. `unanswered` are the writes that were taken before and not
   * answered yet. What nobody waits for any more is refused: nothing of it was begun (C1).
   */
  take(unanswered: number): readonly LogProposal[] | null {
    const nowMs = this.#nowMs();
    // A pipeline that is alone does not linger: its client has gathered all that it had, and nobody else is expected.
    const isAlone = this.#pipelineSession !== 0 && pipelineSessionOf(this.#waiting) === this.#pipelineSession;
    // The node's own clients write to the leader, and do not wait for a crowd.
    const isCrowd = this.#hasCrowdLeft && this.#passedOn === this.#waiting.length;
    const waitMs = this.#linger.waitMs(isAlone ? 0 : this.#waiting.length, unanswered, nowMs, isCrowd);
    if (this.#waiting.length === 0) return null;
    const behindMs = isCrowd && unanswered > 0 ? this.#behindCrowdMs(nowMs) : 0;
    const leftMs = Math.max(waitMs, behindMs, this.#holdMs(nowMs));
    if (leftMs > 0) {
      this.#wakeIn(leftMs, nowMs);
      return null;
    }
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#heldSinceMs = null;
    this.#behindSinceMs = null;
    this.#hasCrowdLeft = this.#passedOn >= CROWD_WRITES;
    this.#passedOn = 0;
    this.#pipelineSession = pipelineSessionOf(waiting);
    this.#stopTimer();
    this.#linger.leave(waiting.length, nowMs);
    const proposals = waiting.filter(({ expiresAtMs }) => expiresAtMs > nowMs);
    if (proposals.length < waiting.length)
      for (const proposal of waiting) if (proposal.expiresAtMs <= nowMs) proposal.refused(TOO_LATE);
    return proposals.length === 0 ? null : this.#first(proposals);
  }

  /** As many as the log takes at one time; the others wait for the next turn. */
  #first(proposals: readonly LogProposal[]): readonly LogProposal[] {
    let bytes = 0;
    const end = proposals.findIndex((proposal, i) => (bytes += proposal.bytes) > TURN_BYTES_MAX && i > 0);
    if (end === -1) return proposals;
    // Those that were refused may have let others in meanwhile.
    this.#waiting = [...proposals.slice(end), ...this.#waiting];
    this.#wake();
    return proposals.slice(0, end);
  }

  /** The node stops: nothing of these was begun (C4). */
  abandon(): void {
    this.#stopTimer();
    const proposals = this.#waiting;
    this.#waiting = [];
    for (const proposal of proposals) proposal.refused(STOPPING);
  }

  #wakeIn(ms: number, nowMs: number): void {
    const dueMs = nowMs + ms;
    if (this.#timer !== null && this.#timerDueMs < dueMs + EXACT_TO_MS) return;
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
   * Clients that spread their writes over the members come back in many small groups, each of which would be a batch. So the next ones wait
   * for the answers of a crowd that is under way, as they do for a busy disk. Returns for how long they still may.
   */
  #behindCrowdMs(nowMs: number): number {
    this.#behindSinceMs ??= nowMs;
    return this.#behindSinceMs + this.#behindMsMax - nowMs;
  }

  /** For how long this server's own disk still holds them up. */
  #holdMs(nowMs: number): number {
    if (this.#unsynced === 0) return 0;
    this.#heldSinceMs ??= nowMs;
    return this.#heldSinceMs + HOLD_MS_MAX - nowMs;
  }
}

/** Gives the one session in which each of these writes names a predecessor, or 0 if there is no such session. */
function pipelineSessionOf(writes: readonly LogProposal[]): number {
  const session = writes[0]?.envelope.session ?? 0;
  for (const { envelope } of writes) if (envelope.predecessor === 0 || envelope.session !== session) return 0;
  return session;
}
