import type { LogIndex, Message, ServerId } from "raft-ts";
import { performance, setTimeout } from "@raftkv/base/timers";

type CommitNotice = Extract<Message, { readonly kind: "commitNotice" }>;

/** The delay of a notice under load, that is, when appends are sent less than this time apart. */
const BUSY_DELAY_MS = 10;
/** The delay of a notice at other times. */
const IDLE_DELAY_MS = 1;

/**
 * Delays commit notices, the messages that give a follower the new commit index. The next append usually carries the
 * same index, which makes the notice unnecessary. Under load this saves each follower one frame and one event-loop turn
 * per batch. A notice that a linearizable read waits for is never delayed.
 */
export class CommitNotices {
  readonly #emit: (notices: readonly Message[]) => void;
  readonly #isUrgent: (follower: ServerId) => boolean;
  readonly #delayedNotices = new Map<ServerId, CommitNotice>();
  /** The last commit index that each follower was sent, and its last read index. */
  readonly #commitIndexes = new Map<ServerId, LogIndex>();
  readonly #readIndexes = new Map<ServerId, LogIndex>();
  #isTimerSet = false;
  /** The time at which the last append with entries was sent. `#intervalMs` is the gap between the last two. */
  #sentAtMs = 0;
  #intervalMs = Infinity;

  /**
   * @param emit sends the notices whose delay has expired.
   * @param isUrgent says whether a follower must get all its notices at once, for clients that read or watch there.
   */
  constructor(emit: (notices: readonly Message[]) => void, isUrgent: (follower: ServerId) => boolean) {
    this.#emit = emit;
    this.#isUrgent = isUrgent;
  }

  /** Holds back the commit notices among `messages`, and returns the messages to send now, in order. */
  sift(messages: readonly Message[]): readonly Message[] {
    if (this.#delayedNotices.size === 0 && !messages.some(isNotice)) {
      for (const message of messages) this.#noteSent(message);
      return messages;
    }
    const toSend: Message[] = [];
    for (const message of messages) {
      if (message.kind === "commitNotice" && this.#mayDelay(message.to)) {
        this.#delayedNotices.set(message.to, message);
        continue;
      }
      const notice = this.#delayedNotices.get(message.to);
      if (notice !== undefined) {
        // The follower cannot serve its read until it has applied the read index, so it needs the notice now.
        if (message.kind === "readIndexResponse") {
          toSend.push(notice);
          this.#noteSent(notice);
        }
        if (message.kind === "readIndexResponse" || replaces(message, notice))
          this.#delayedNotices.delete(message.to);
      }
      toSend.push(message);
      this.#noteSent(message);
    }
    if (this.#delayedNotices.size > 0 && !this.#isTimerSet) {
      this.#isTimerSet = true;
      setTimeout(() => this.#emitDelayed(), this.#intervalMs < BUSY_DELAY_MS ? BUSY_DELAY_MS : IDLE_DELAY_MS);
    }
    return toSend;
  }

  /** Returns whether a follower's notice may wait. It may not while the follower's read index is ahead of its notices. */
  #mayDelay(follower: ServerId): boolean {
    const isAwaited = (this.#readIndexes.get(follower) ?? 0) > (this.#commitIndexes.get(follower) ?? 0);
    return !isAwaited && !this.#isUrgent(follower);
  }

  #noteSent(message: Message): void {
    if (message.kind === "readIndexResponse") this.#readIndexes.set(message.to, message.readIndex);
    if (message.kind === "appendRequest" || message.kind === "commitNotice")
      this.#commitIndexes.set(message.to, message.commitIndex);
    if (message.kind === "appendRequest" && message.entries.from < message.entries.to)
      this.#measureInterval();
  }

  #measureInterval(): void {
    const nowMs = performance.now();
    // Appends this close together are copies of one batch for different followers, so they count once.
    if (nowMs - this.#sentAtMs < IDLE_DELAY_MS / 2) return;
    this.#intervalMs = nowMs - this.#sentAtMs;
    this.#sentAtMs = nowMs;
  }

  #emitDelayed(): void {
    this.#isTimerSet = false;
    const notices = [...this.#delayedNotices.values()];
    this.#delayedNotices.clear();
    for (const notice of notices) this.#noteSent(notice);
    if (notices.length > 0) this.#emit(notices);
  }
}

function isNotice({ kind }: Message): boolean {
  return kind === "commitNotice";
}

/** Whether `message` is an append or a notice that carries the held notice's commit index, in the same term or a later one. */
function replaces(message: Message, notice: CommitNotice): boolean {
  return (
    (message.kind === "appendRequest" || message.kind === "commitNotice") &&
    message.term >= notice.term &&
    message.commitIndex >= notice.commitIndex
  );
}
