import type { Command, Op } from "@raftkv/fsm";

/** The gaps in log time (F11). */
export class ModelCalendar {
  skippedMs = 0;
  #originMs = 0;
  #setBackMs = 0;
  #isLapsed = true;
  isForfeited = false;

  lapse(): void {
    this.#isLapsed = true;
  }

  carryingOut(op: Command | Op): void {
    if (op.kind === "txn") for (const inner of [...op.then, ...op.else]) this.carryingOut(inner);
    const ttlMs = op.kind === "put" ? op.extra?.ttlMs : op.kind === "increment" && op.ttlMs;
    if (ttlMs && this.#isLapsed) this.isForfeited = true;
  }

  tell(originMs: number): void {
    this.#isLapsed = originMs === 0;
    if (this.#isLapsed) return;
    const riseMs = this.#originMs === 0 ? 0 : originMs - this.#originMs;
    const returnMs = 2 * riseMs >= this.#setBackMs ? Math.min(riseMs, this.#setBackMs) : 0;
    this.#setBackMs += riseMs < -1_000 ? -riseMs : -returnMs;
    if (!this.isForfeited) this.skippedMs += Math.max(0, riseMs - returnMs - 1_000);
    this.#originMs = originMs;
    this.isForfeited = false;
  }
}
