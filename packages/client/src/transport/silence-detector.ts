import type { Socket } from "node:net";
import { LinkProgress } from "@raftkv/protocol";
import { clearInterval, performance, setInterval } from "@raftkv/protocol/timers";
import type { Timer } from "@raftkv/protocol/timers";

/** The other end of a connection, as the detector needs it. */
export interface SilentPeer {
  /** Asks it for a sign of life. */
  readonly ping: () => void;
  /** It gave none in time. Nothing more is looked at after `stop`. */
  readonly gone: (silentMs: number) => void;
}

/**
 * Detects a peer that has vanished without closing its connection (power, cable, SIGSTOP). It pings after half of
 * the timeout, and gives up at its end. It looks only at times and counts of bytes, never at frames.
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
    // This process stood still and has not read what came meanwhile, so the peer is not to blame.
    if (late > this.#everyMs) this.heard(now);
    this.#lookAtStream(now);
    const silentMs = now - this.#heardAt;
    if (silentMs >= this.#timeoutMs) this.#peer.gone(silentMs);
    else if (silentMs * 2 >= this.#timeoutMs) this.#peer.ping();
  }

  /** On a slow link pings and pongs wait behind the data. The peer counts as alive as long as bytes move. */
  #lookAtStream(now: number): void {
    if (this.#stream === null) return;
    const { bytesRead } = this.#stream;
    if (bytesRead > this.#bytesRead) this.heard(now);
    this.#bytesRead = bytesRead;
    // The kernel may still hold bytes to send, so the peer gets one more timeout.
    if (this.#progress.hasMoved(this.#stream)) this.heard(now + this.#timeoutMs);
  }
}
