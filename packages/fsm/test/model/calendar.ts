import type { Command, Op } from "@raftkv/fsm";

/** The gaps in log time (F11), for origins that never fall. */
export class ModelCalendar {
  skippedMs = 0;
  #originMs = 0;
  #isLapsed = true;
  #isForfeited = false;

  lapse(): void {
    this.#isLapsed = true;
  }

  carryingOut(op: Command | Op): void {
    if (op.kind === "txn") for (const inner of [...op.then, ...op.else]) this.carryingOut(inner);
    const ttlMs = op.kind === "put" ? op.extra?.ttlMs : op.kind === "increment" && op.ttlMs;
    if (ttlMs && this.#isLapsed) this.#isForfeited = true;
  }

  tell(originMs: number): void {
    this.#isLapsed = originMs === 0;
    if (this.#isLapsed) return;
    if (this.#originMs !== 0 && !this.#isForfeited)
      this.skippedMs += Math.max(0, originMs - this.#originMs - 1_000);
    this.#originMs = originMs;
    this.#isForfeited = false;
  }
}
