import type { WirePeerMessage } from "@raftkv/protocol";
import type { LogIndex, ServerId } from "raft-ts";
import { performance, setTimeout } from "@raftkv/protocol/timers";

/** The interval of the checks for due appends. A commit that takes longer than this counts as stalled. */
const CHECK_MS = 5;
const TIMER_RESOLUTION_MS = 1;
const HELD_BYTES_MAX = 256 * 1024;
const NOTHING: readonly WirePeerMessage[] = [];

interface Held {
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
  readonly #held = new Map<ServerId, Held>();
  #isTimerSet = false;

  constructor(options: HeldAppendsOptions) {
    this.#options = options;
  }

  has(peer: ServerId): boolean {
    return this.#held.has(peer);
  }

  /** Holds appends that end at `lastIndex`. If it returns false, the caller must send the held appends, then these. */
  delay(peer: ServerId, wire: readonly WirePeerMessage[], bytes: number, lastIndex: LogIndex): boolean {
    if (this.#options.maxMs === 0) return false;
    let held = this.#held.get(peer);
    if ((held?.bytes ?? 0) + bytes > HELD_BYTES_MAX) return false;
    if (held === undefined) {
      held = { sinceMs: performance.now(), firstIndex: lastIndex, wire: [], bytes: 0 };
      this.#held.set(peer, held);
    }
    held.wire.push(...wire);
    held.bytes += bytes;
    this.#scheduleCheck();
    return true;
  }

  /** Removes and returns the appends held for `peer`. The caller must send them. */
  take(peer: ServerId): readonly WirePeerMessage[] {
    const held = this.#held.get(peer);
    if (held === undefined) return NOTHING;
    this.#held.delete(peer);
    return held.wire;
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
    const nowMs = performance.now() + TIMER_RESOLUTION_MS;
    for (const [peer, { firstIndex, sinceMs }] of this.#held) {
      const isLate = committed < firstIndex && nowMs - sinceMs >= CHECK_MS;
      if (isLate || nowMs - sinceMs >= maxMs) release(peer);
    }
    if (this.#held.size > 0) this.#scheduleCheck();
  }
}
