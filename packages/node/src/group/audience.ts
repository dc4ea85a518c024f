import type { Replica } from "./replica/replica.js";

/** Who has read here so lately may read again. */
const READERS_MS = 1_000;

/** Whether somebody looks at what is applied on this node, so that it is to be kept up to date. */
export class Audience {
  #readAtMs = -Infinity;

  reads(): void {
    this.#readAtMs = performance.now();
  }

  isThere({ store }: Pick<Replica, "store">): boolean {
    // Watches listen there.
    if (store !== null && store.onChanges !== null) return true;
    return performance.now() - this.#readAtMs < READERS_MS;
  }
}
