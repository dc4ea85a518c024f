import { logIndex } from "raft-ts";
import type { IndexRange, LogIndex } from "raft-ts";
import type { ApplierOptions, Applies } from "./applier.js";

/** A witness has no state machine, so its entries count as applied as soon as they are committed (R24). */
export class WitnessApplier implements Applies {
  readonly #onApplied: ApplierOptions["onApplied"];
  #appliedIndex: LogIndex;

  constructor(appliedIndex: LogIndex, onApplied: ApplierOptions["onApplied"]) {
    this.#appliedIndex = appliedIndex;
    this.#onApplied = onApplied;
  }

  get appliedIndex(): LogIndex {
    return this.#appliedIndex;
  }

  get commitIndex(): LogIndex {
    return this.#appliedIndex;
  }

  add(range: IndexRange): void {
    const entries = range.to - 1 - this.#appliedIndex;
    this.#appliedIndex = logIndex(range.to - 1);
    this.#onApplied(this.#appliedIndex, entries, 0);
  }

  hurry(): void {}

  readonly isCatchingUp = false;

  giveWay(): void {}

  async suspend(): Promise<void> {}

  readonly isSuspended = false;

  resume(index: LogIndex): void {
    this.#appliedIndex = logIndex(Math.max(this.#appliedIndex, index));
  }

  async stop(): Promise<void> {}
}
