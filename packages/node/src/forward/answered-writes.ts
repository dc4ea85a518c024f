import type { ServingGroup } from "../client/serving.js";

/**
 * How far the writes reach that this node has answered. The leader's answer mostly comes before this node has applied the write. Whatever
 * shows this node's own state waits here for the rest, so that a client never finds its write undone at the member that confirmed it.
 */
export class AnsweredWrites {
  readonly #serving: () => ServingGroup | null;
  #index = 0;
  #revision = 0;
  #waiting: { readonly index: number; readonly expiresAtMs: number; readonly go: () => void }[] = [];

  constructor(serving: () => ServingGroup | null) {
    this.#serving = serving;
  }

  /** The highest revision in an answer. */
  get revision(): number {
    return this.#revision;
  }

  note(index: number, revision: number): void {
    if (index > this.#index) this.#index = index;
    if (revision > this.#revision) this.#revision = revision;
  }

  /** Calls `go` when all that is answered by now is applied here; at the latest when the time is over, or no leader is known. */
  whenApplied(expiresAtMs: number, go: () => void): void {
    if (this.#index <= this.#reachedIndex()) {
      go();
      return;
    }
    this.#waiting.push({ index: this.#index, expiresAtMs, go });
    this.#serving()?.group.willRead();
  }

  /** Lets those go on that need wait no longer. `nowMs` is left out when only the applied index has changed. */
  look(nowMs = -Infinity): void {
    if (this.#waiting.length === 0) return;
    const reached = this.#reachedIndex();
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const one of waiting) {
      if (one.index <= reached || one.expiresAtMs <= nowMs) one.go();
      else this.#waiting.push(one);
    }
  }

  /** Infinity when there is nothing to wait for: a member that is cut off still answers from what it has. */
  #reachedIndex(): number {
    const group = this.#serving()?.group;
    if (group === undefined || !group.hasData) return Infinity;
    return group.appliedIndex < this.#index && group.leader === null ? Infinity : group.appliedIndex;
  }
}
