import type { WirePeerMessage } from "@raftkv/protocol";
import type { LogIndex, ServerId } from "raft-ts";
import { performance, setTimeout } from "@raftkv/protocol/timers";

/** How often is looked after what is held. */
const LOOK_MS = 5;
/** Of timers. */
const EXACT_TO_MS = 1;
/** More bytes for one member do not wait. */
const HELD_BYTES_MAX = 256 * 1024;
const NOTHING: readonly WirePeerMessage[] = [];

interface Held {
  readonly sinceMs: number;
  /** Of the last entry of the first of them: no commit waits for that once it is committed. */
  readonly firstIndex: LogIndex;
  readonly wire: WirePeerMessage[];
  bytes: number;
}

export interface HeldAppendsOptions {
  /** 0: nothing is held. */
  readonly maxMs: number;
  readonly commitIndex: () => LogIndex;
  /** To be followed by `take`: what is held for the member is to leave. */
  readonly release: (peer: ServerId) => void;
}

/**
 * Appends for members that no commit waits for (`QuickFollowers`): several of them leave as one frame, which such a member takes in with one sync, one
 * acknowledgement and one wake-up. To the core it looks like a somewhat longer way. Where a commit does wait, since whoever is needed has not answered for a
 * while, they leave at the next look.
 */
export class HeldAppends {
  readonly #options: HeldAppendsOptions;
  readonly #held = new Map<ServerId, Held>();
  #isTimed = false;

  constructor(options: HeldAppendsOptions) {
    this.#options = options;
  }

  has(peer: ServerId): boolean {
    return this.#held.has(peer);
  }

  /** False: no more is held for `peer`, and these are to leave behind what was. `lastIndex` is that of their last entry. */
  hold(peer: ServerId, wire: readonly WirePeerMessage[], bytes: number, lastIndex: LogIndex): boolean {
    if (this.#options.maxMs === 0) return false;
    let held = this.#held.get(peer);
    if ((held?.bytes ?? 0) + bytes > HELD_BYTES_MAX) return false;
    if (held === undefined) {
      held = { sinceMs: performance.now(), firstIndex: lastIndex, wire: [], bytes: 0 };
      this.#held.set(peer, held);
    }
    held.wire.push(...wire);
    held.bytes += bytes;
    this.#lookLater();
    return true;
  }

  /** What was held for `peer`, and is no more: the caller sends it. */
  take(peer: ServerId): readonly WirePeerMessage[] {
    const held = this.#held.get(peer);
    if (held === undefined) return NOTHING;
    this.#held.delete(peer);
    return held.wire;
  }

  #lookLater(): void {
    if (this.#isTimed) return;
    this.#isTimed = true;
    setTimeout(() => this.#look(), Math.min(LOOK_MS, this.#options.maxMs));
  }

  #look(): void {
    this.#isTimed = false;
    const { commitIndex, maxMs, release } = this.#options;
    const committed = commitIndex();
    const nowMs = performance.now() + EXACT_TO_MS;
    for (const [peer, { firstIndex, sinceMs }] of this.#held) {
      const isLate = committed < firstIndex && nowMs - sinceMs >= LOOK_MS;
      if (isLate || nowMs - sinceMs >= maxMs) release(peer);
    }
    if (this.#held.size > 0) this.#lookLater();
  }
}
