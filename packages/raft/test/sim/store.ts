import { SimulationFailure } from "./failure.js";
import type { Snapshot } from "./packet.js";

/** A server's durable state apart from its log: the checkpoint and any received snapshots (S2, S10). */
export class Store {
  /** A damaged store is neither written nor read, even after a restart (S12). */
  isDamaged = false;
  #checkpoint: Snapshot;
  readonly #kept = new Map<number, Snapshot>();

  constructor(checkpoint: Snapshot) {
    this.#checkpoint = checkpoint;
  }

  get checkpoint(): Snapshot {
    return this.#checkpoint;
  }

  set checkpoint(snapshot: Snapshot) {
    if (snapshot.base.index > this.#checkpoint.base.index) this.#checkpoint = snapshot;
  }

  keep(snapshot: Snapshot): void {
    this.#kept.set(snapshot.base.index, snapshot);
  }

  /** Returns the chain hash of the received snapshot at `index`, or null. */
  keptChain(index: number): number | null {
    return this.#kept.get(index)?.chain ?? null;
  }

  /** Makes a received snapshot the checkpoint. The log's matching base must already be on disk. */
  install(index: number): Snapshot {
    const snapshot = this.#kept.get(index);
    if (snapshot === undefined) {
      throw new SimulationFailure(
        "only a snapshot whose data arrived is installed (R23)",
        `there is none of ${index}`,
      );
    }
    this.restore(snapshot);
    for (const kept of this.#kept.keys()) if (kept <= index) this.#kept.delete(kept);
    return snapshot;
  }

  restore(snapshot: Snapshot): void {
    this.#checkpoint = snapshot;
    this.isDamaged = false;
  }

  /** After a crash, completes an installation if the log's base shows that one had begun (S10). */
  recover(baseIndex: number): void {
    if (baseIndex > this.#checkpoint.base.index) this.install(baseIndex);
    else this.#kept.clear();
  }
}
