import type { PeerIdentity } from "@raftkv/protocol/peer";
import { Periodic } from "../../scheduling/periodic.js";

/** The wait is counted in steps, so that time during which the process is suspended does not count. */
const STEP_MS = 250;
/**
 * The wait lasts 2 s, because a member redials an address that refuses it within 1.5 s. A connection attempt that a
 * dead machine never answered can take longer, which is one reason for `--cluster-file`.
 */
const QUIET_STEPS = 8;

/**
 * Keeps an empty node from forming a new cluster while its old cluster still exists (R33). A *caller* is a member of an
 * existing cluster that lists this node's name and has contacted it. The node may form a cluster only when no caller
 * was heard for a whole wait, and none is remembered.
 */
export class Callers {
  readonly #onQuiet: () => void;
  readonly #remembersSilentCallers: () => boolean;
  readonly #names = new Set<string>();
  #stepsLeft = 0;
  #timer: Periodic | null = null;

  /** @param remembers whether a caller still counts once it is silent. It may be paused, cut off or restarting. */
  constructor(onQuiet: () => void, remembers: () => boolean) {
    this.#remembersSilentCallers = remembers;
    this.#onQuiet = onQuiet;
  }

  get isListening(): boolean {
    return this.#stepsLeft > 0;
  }

  /** The members of a calling cluster that still count. */
  get names(): string[] {
    return this.isListening || this.#remembersSilentCallers() ? [...this.#names].sort() : [];
  }

  /** Starts the wait anew. */
  listen(): void {
    this.#stepsLeft = QUIET_STEPS;
    this.#timer ??= new Periodic(() => this.#step(), STEP_MS);
  }

  /** Whether this node must also refuse other founding members, which the old cluster may not have contacted. */
  get forbidFounding(): boolean {
    return this.#remembersSilentCallers() && this.#names.size > 0;
  }

  /** Records a caller's handshake, and restarts the wait. `self` is this node's name. */
  called({ members, name }: PeerIdentity, self: string): void {
    this.#names.add(name);
    // The caller's fellow members count too, because the cluster may survive in one that cannot reach this node.
    for (const member of this.#remembersSilentCallers() ? members : [])
      if (member.name !== self && member.serverId !== null) this.#names.add(member.name);
    this.listen();
  }

  /** Forgets a caller that has come back without a cluster. */
  emptied({ name }: PeerIdentity): void {
    if (this.#remembersSilentCallers() && this.#names.delete(name)) this.listen();
  }

  close(): void {
    this.#timer?.stop();
    this.#timer = null;
  }

  #step(): void {
    this.#stepsLeft -= 1;
    if (this.#stepsLeft > 0) return;
    this.close();
    if (!this.#remembersSilentCallers()) this.#names.clear();
    this.#onQuiet();
  }
}
