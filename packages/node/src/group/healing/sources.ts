import type { ServerId } from "raft-ts";

/** A member that has not begun its stream after this time may be down, or too old to understand the question. */
const ANSWER_MS = 2_000;
/** The next member is asked no sooner than this after the one before, so that refusals do not chase each other. */
const PAUSE_MS = 200;

export interface SourcesOptions {
  /** The other members with data, in an order that stays the same. */
  readonly members: () => readonly ServerId[];
  readonly leader: () => ServerId | null;
  /** How long a stream that has begun may be silent. */
  readonly idleMs: number;
}

/** Chooses the member that is asked for a snapshot: the leader first, which is furthest on, and then each in turn (R26). */
export class Sources {
  readonly #options: SourcesOptions;
  readonly #tried = new Set<ServerId>();
  #current: ServerId | null = null;
  #askedMs = -Infinity;
  #givenUpAtMs = 0;

  constructor(options: SourcesOptions) {
    this.#options = options;
  }

  /** Returns the member that is to be asked now; null while the one before still has time. */
  next(nowMs: number): ServerId | null {
    if (nowMs - this.#askedMs < PAUSE_MS) return null;
    if (this.#current !== null && nowMs < this.#givenUpAtMs) return null;
    const members = this.#options.members();
    if (members.every((member) => this.#tried.has(member))) this.#tried.clear();
    const left = members.filter((member) => !this.#tried.has(member));
    const leader = this.#options.leader();
    this.#current = left.find((member) => member === leader) ?? left[0] ?? null;
    if (this.#current !== null) this.#tried.add(this.#current);
    this.#askedMs = nowMs;
    this.#givenUpAtMs = nowMs + ANSWER_MS;
    return this.#current;
  }

  /** The stream of `from` goes on. */
  heard(from: ServerId, nowMs: number): void {
    if (from === this.#current) this.#givenUpAtMs = nowMs + this.#options.idleMs;
  }

  /** `from` has refused, or its connection has dropped. */
  lost(from: ServerId): void {
    if (from === this.#current) this.#current = null;
  }

  /** The next choice begins with the leader again. */
  reset(): void {
    this.#tried.clear();
    this.#current = null;
  }
}
