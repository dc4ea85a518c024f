import type { Socket } from "node:net";
import { LinkProgress } from "@raftkv/protocol";
import { clearInterval, performance, setInterval } from "@raftkv/base/timers";
import type { Timer } from "@raftkv/base/timers";

/** A resting peer is spared this many checks, so it is pinged every 12 s by default, in time for a load balancer. */
const REST_CHECKS = 16;

export interface SilentPeer {
  /** Whether nobody would be held up if the peer's failure were noticed late. */
  readonly mayRest: () => boolean;
  readonly ping: () => void;
  /** Called when the peer has been silent for the whole timeout. Checks continue until `stop` is called. */
  readonly gone: (silentMs: number) => void;
}

/**
 * Detects a peer that vanished without closing the connection (power loss, network failure, SIGSTOP). The detector
 * sends a ping after half of the timeout, and gives up after the full timeout. While the peer may rest, the count
 * stops short of the ping. Once the rest ends, the peer therefore has its usual time to answer, and no more.
 */
export class SilenceDetector {
  readonly #stream: Socket | null;
  readonly #timeoutMs: number;
  readonly #peer: SilentPeer;
  readonly #everyMs: number;
  readonly #timer: Timer;
  readonly #progress = new LinkProgress();
  #heardAt = performance.now();
  #checkedAt = this.#heardAt;
  #bytesRead = 0;
  /** The number of checks that the peer was spared since its last sign of life. */
  #restedChecks = 0;
  #hasPinged = false;

  constructor(stream: Socket | null, timeoutMs: number, peer: SilentPeer) {
    this.#stream = stream;
    this.#timeoutMs = timeoutMs;
    this.#peer = peer;
    this.#everyMs = Math.max(5, Math.floor(timeoutMs / 4));
    this.#timer = setInterval(() => this.#check(), this.#everyMs);
  }

  /** Whether the peer may have failed unnoticed during a rest. */
  get hasRested(): boolean {
    return this.#restedChecks > 0;
  }

  /** @param atMs the `performance.now()` time of a sign of life. A future time extends the timeout. */
  heard(atMs: number): void {
    this.#heardAt = Math.max(this.#heardAt, atMs);
    this.#restedChecks = 0;
    this.#hasPinged = false;
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #check(): void {
    const now = performance.now();
    const late = now - this.#checkedAt - this.#everyMs;
    this.#checkedAt = now;
    // This process was stalled and has not read its socket, so the silence is not the peer's fault.
    const excusedUntil = late > this.#everyMs ? now : Math.min(now, this.#heardAt + late);
    this.#heardAt = Math.max(this.#heardAt, excusedUntil);
    this.#checkStream(now);
    const silentMs = now - this.#heardAt;
    if (silentMs >= this.#timeoutMs) this.#peer.gone(silentMs);
    else if (silentMs * 2 >= this.#timeoutMs) this.#restOrPing();
  }

  #restOrPing(): void {
    if (!this.#hasPinged && this.#restedChecks < REST_CHECKS && this.#peer.mayRest()) {
      this.#restedChecks += 1;
      this.#heardAt += this.#everyMs;
    } else {
      this.#hasPinged = true;
      this.#peer.ping();
    }
  }

  /** On a slow link, pings and pongs queue behind data, so any moving bytes count as a sign of life. */
  #checkStream(now: number): void {
    if (this.#stream === null) return;
    const { bytesRead } = this.#stream;
    if (bytesRead > this.#bytesRead) this.heard(now);
    this.#bytesRead = bytesRead;
    // The OS has accepted more outgoing bytes, so the link works. A ping still has to wait behind the bytes in the
    // kernel's buffer, so the peer gets one extra timeout to answer.
    if (this.#progress.hasMoved(this.#stream)) this.heard(now + this.#timeoutMs);
  }
}
