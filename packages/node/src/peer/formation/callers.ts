import type { PeerIdentity } from "@raftkv/protocol";
import { Periodic } from "../../pace/periodic.js";

/** The wait is counted in steps, so that it does not pass while the process stands still and hears nobody. */
const STEP_MS = 250;
/**
 * Each member dials a refusing address again within 1.5 s, on three lanes. A dial that a dead machine has swallowed can
 * take longer, which is one reason for `--cluster-file`.
 */
const QUIET_STEPS = 8;

/** Keeps a node from forming a cluster beside an existing one whose members have called it (R33). */
export class Callers {
  readonly #onQuiet: () => void;
  readonly #remembers: () => boolean;
  readonly #names = new Set<string>();
  #stepsLeft = 0;
  #timer: Periodic | null = null;

  /** @param remembers whether a caller still counts once it is silent. It may be paused, cut off or restarting. */
  constructor(onQuiet: () => void, remembers: () => boolean) {
    this.#remembers = remembers;
    this.#onQuiet = onQuiet;
  }

  get isListening(): boolean {
    return this.#stepsLeft > 0;
  }

  /** The members of a calling cluster that still count. */
  get names(): string[] {
    return this.isListening || this.#remembers() ? [...this.#names].sort() : [];
  }

  /** Starts the wait anew. */
  listen(): void {
    this.#stepsLeft = QUIET_STEPS;
    this.#timer ??= new Periodic(() => this.#step(), STEP_MS);
  }

  /** Whether this node must confirm no other founder, which may not have been called. */
  get forbidFounding(): boolean {
    return this.#remembers() && this.#names.size > 0;
  }

  called({ members, name }: PeerIdentity, self: string): void {
    this.#names.add(name);
    // The cluster lives on in any of its members, also in one that cannot reach this node.
    for (const member of this.#remembers() ? members : [])
      if (member.name !== self && member.serverId !== null) this.#names.add(member.name);
    this.listen();
  }

  /** Forgets a caller that has come back without a cluster. */
  emptied({ name }: PeerIdentity): void {
    if (this.#remembers() && this.#names.delete(name)) this.listen();
  }

  close(): void {
    this.#timer?.stop();
    this.#timer = null;
  }

  #step(): void {
    this.#stepsLeft -= 1;
    if (this.#stepsLeft > 0) return;
    this.close();
    if (!this.#remembers()) this.#names.clear();
    this.#onQuiet();
  }
}
