import type { PeerIdentity } from "@raftkv/protocol";
import { Periodic } from "../pace/periodic.js";

/** The wait is counted in steps, so that it does not pass while the process stands still and hears nobody. */
const STEP_MS = 250;
/**
 * Each member dials a refusing address again within 1.5 s, on three lanes. A dial that a dead machine has swallowed can
 * take longer, which is one reason for `--cluster-file`.
 */
const QUIET_STEPS = 8;

/** Keeps a node from forming a cluster while the members of an existing one are calling it (R33). */
export class Callers {
  readonly #onQuiet: () => void;
  readonly #names = new Set<string>();
  #stepsLeft = 0;
  #timer: Periodic | null = null;

  constructor(onQuiet: () => void) {
    this.#onQuiet = onQuiet;
  }

  get isQuiet(): boolean {
    return this.#stepsLeft === 0;
  }

  /** The members that have called since it was last quiet. */
  get names(): string[] {
    return [...this.#names].sort();
  }

  /** Starts the wait anew. */
  listen(): void {
    this.#stepsLeft = QUIET_STEPS;
    this.#timer ??= new Periodic(() => this.#step(), STEP_MS);
  }

  called({ name }: PeerIdentity): void {
    this.#names.add(name);
    this.listen();
  }

  close(): void {
    this.#timer?.stop();
    this.#timer = null;
  }

  #step(): void {
    this.#stepsLeft -= 1;
    if (!this.isQuiet) return;
    this.close();
    this.#names.clear();
    this.#onQuiet();
  }
}
