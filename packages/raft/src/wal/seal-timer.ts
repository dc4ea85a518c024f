import type { LogClock } from "./clock.js";

/**
 * Calls `onIdle` after `idleMs` without a write. The log writer then adds a *seal*, an empty batch, so that recovery
 * cannot mistake later damage to the last write for a torn tail (W3).
 *
 * A write only notes its time if the timer is running, which keeps writes cheap. The timer is re-armed when it fires.
 */
export class SealTimer {
  readonly #clock: LogClock;
  readonly #idleMs: number;
  readonly #onIdle: () => void;
  #cancel: (() => void) | null = null;
  #writtenAt = 0;

  constructor(clock: LogClock, idleMs: number, onIdle: () => void) {
    this.#clock = clock;
    this.#idleMs = idleMs;
    this.#onIdle = onIdle;
  }

  written(): void {
    this.#writtenAt = this.#clock.now();
    this.#cancel ??= this.#clock.after(this.#idleMs, () => this.#fired());
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = null;
  }

  #fired(): void {
    const leftMs = this.#writtenAt + this.#idleMs - this.#clock.now();
    this.#cancel = leftMs >= 1 ? this.#clock.after(leftMs, () => this.#fired()) : null;
    if (this.#cancel === null) this.#onIdle();
  }
}
