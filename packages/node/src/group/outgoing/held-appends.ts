import type { WirePeerMessage } from "@raftkv/protocol/peer";
import type { LogIndex, ServerId } from "raft-ts";
import { performance, setTimeout } from "@raftkv/base/timers";

/** The interval of the checks for due appends. A commit that takes longer than this counts as stalled. */
const CHECK_MS = 5;
const TIMER_RESOLUTION_MS = 1;
const HELD_BYTES_MAX = 256 * 1024;
const NOTHING: readonly WirePeerMessage[] = [];

interface Backlog {
  readonly sinceMs: number;
  /** The last index of the oldest held batch. While this index is uncommitted, the commit may need this follower. */
  readonly firstIndex: LogIndex;
  readonly wire: WirePeerMessage[];
  bytes: number;
}

export interface HeldAppendsOptions {
  /** The longest time an append is held. 0 disables holding. */
  readonly maxMs: number;
  readonly commitIndex: () => LogIndex;
  /** Called when the appends held for `peer` are due. The callback must `take` and send them. */
  readonly release: (peer: ServerId) => void;
}

/**
 * Delays appends to followers that are not needed for a quorum (see `QuickFollowers`). Several appends are then sent in
 * one frame, which costs the follower one sync, one acknowledgement and one wake-up. The Raft core only sees higher
 * latency. If the commit stalls because a needed follower is slow, the appends are released at the next check.
 */
export class HeldAppends {
  readonly #options: HeldAppendsOptions;
  readonly #backlogs = new Map<ServerId, Backlog>();
  #isTimerSet = false;

  constructor(options: HeldAppendsOptions) {
    this.#options = options;
  }

  has(peer: ServerId): boolean {
    return this.#backlogs.has(peer);
  }

  /** Holds appends that end at `lastIndex`. If it returns false, the caller must send the held appends, then these. */
  delay(peer: ServerId, wire: readonly WirePeerMessage[], bytes: number, lastIndex: LogIndex): boolean {
    if (this.#options.maxMs === 0) return false;
    let backlog = this.#backlogs.get(peer);
    if ((backlog?.bytes ?? 0) + bytes > HELD_BYTES_MAX) return false;
    if (backlog === undefined) {
      backlog = { sinceMs: performance.now(), firstIndex: lastIndex, wire: [], bytes: 0 };
      this.#backlogs.set(peer, backlog);
    }
    backlog.wire.push(...wire);
    backlog.bytes += bytes;
    this.#scheduleCheck();
    return true;
  }

  /** Removes and returns the appends held for `peer`. The caller must send them. */
  take(peer: ServerId): readonly WirePeerMessage[] {
    const backlog = this.#backlogs.get(peer);
    if (backlog === undefined) return NOTHING;
    this.#backlogs.delete(peer);
    return backlog.wire;
  }

  #scheduleCheck(): void {
    if (this.#isTimerSet) return;
    this.#isTimerSet = true;
    setTimeout(() => this.#releaseDue(), Math.min(CHECK_MS, this.#options.maxMs));
  }

  #releaseDue(): void {
    this.#isTimerSet = false;
    const { commitIndex, maxMs, release } = this.#options;
    const committed = commitIndex();
    // A timer can fire slightly early. Without this allowance, due appends would wait for one more check.
    const nowMs = performance.now() + TIMER_RESOLUTION_MS;
    for (const [peer, { firstIndex, sinceMs }] of this.#backlogs) {
      const isCommitStalled = committed < firstIndex && nowMs - sinceMs >= CHECK_MS;
      if (isCommitStalled || nowMs - sinceMs >= maxMs) release(peer);
    }
    if (this.#backlogs.size > 0) this.#scheduleCheck();
  }
}
