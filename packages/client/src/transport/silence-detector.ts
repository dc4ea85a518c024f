import type { Socket } from "node:net";
import { LinkProgress } from "@raftkv/protocol";
import { clearInterval, performance, setInterval } from "@raftkv/protocol/timers";
import type { Timer } from "@raftkv/protocol/timers";

/** Whose silence is watched. */
export interface SilentPeer {
  /** Asks it for a sign of life. */
  readonly ping: () => void;
  /** It gave none in time. Nothing more is looked at after `stop`. */
  readonly gone: (silentMs: number) => void;
}

/**
 * Finds out whether anybody is still at the other end of a connection. A peer that vanished without a word (power, cable, SIGSTOP) leaves it half open:
 * ask, then give up. Apart from the connection, for this goes by times and counts of bytes, whatever those say.
 */
export class SilenceDetector {
  readonly #stream: Socket | null;
  readonly #timeoutMs: number;
  readonly #peer: SilentPeer;
  readonly #everyMs: number;
  readonly #timer: Timer;
  readonly #progress = new LinkProgress();
  #heardAt = performance.now();
  #lookedAt = this.#heardAt;
  #bytesRead = 0;

  /** @param stream what the connection goes over. */
  constructor(stream: Socket | null, timeoutMs: number, peer: SilentPeer) {
    this.#stream = stream;
    this.#timeoutMs = timeoutMs;
    this.#peer = peer;
    this.#everyMs = Math.max(5, Math.floor(timeoutMs / 4));
    this.#timer = setInterval(() => this.#look(), this.#everyMs);
  }

  /** @param atMs `performance.now()` at which there was a sign of life, or until which none is wanted. */
  heard(atMs: number): void {
    this.#heardAt = Math.max(this.#heardAt, atMs);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #look(): void {
    const now = performance.now();
    const late = now - this.#lookedAt - this.#everyMs;
    this.#lookedAt = now;
    // It was this process that stood still, and what came meanwhile is not read yet: the silence was ours.
    if (late > this.#everyMs) this.heard(now);
    this.#lookAtStream(now);
    const silentMs = now - this.#heardAt;
    if (silentMs >= this.#timeoutMs) this.#peer.gone(silentMs);
    else if (silentMs * 2 >= this.#timeoutMs) this.#peer.ping();
  }

  /** A slow link has pings and their answers wait behind what it carries: as long as that goes on, somebody is there. */
  #lookAtStream(now: number): void {
    if (this.#stream === null) return;
    const { bytesRead } = this.#stream;
    if (bytesRead > this.#bytesRead) this.heard(now);
    this.#bytesRead = bytesRead;
    // What the system holds of it comes on top.
    if (this.#progress.hasMoved(this.#stream)) this.heard(now + this.#timeoutMs);
  }
}
