// A healing asks one member at a time for a snapshot: first the leader, which is furthest ahead, then the others (R26).
//
//   state                it ends when                                  next state
//   free                 `next` chooses a member                       asked
//   asked                the member is `heard`                         streaming
//                        it is `disconnected`                          free
//   asked or streaming   it refuses, or on `reset`                     free
//                        it stays silent, and `next` chooses anew      asked, or free
import { simulator, tunable } from "@raftkv/base";
import type { ServerId } from "raft-ts";
import { senderTimeoutMs } from "../snapshot/sender-timeout.js";

/** A member that has not started streaming within this time may be down. */
const ANSWER_MS = tunable(2_000, [500]);
/** The shortest time between requests, so that repeated refusals do not cause a busy loop. */
const PAUSE_MS = 200;
/** The idle timeout grows to at most this multiple of its setting. */
const IDLE_FACTOR_MAX = 64;

export interface SourcesOptions {
  /** Returns the other members with data, in a stable order. */
  readonly members: () => readonly ServerId[];
  readonly leader: () => ServerId | null;
  /** The idle timeout for a stream that has started. */
  readonly idleMs: number;
}

type State =
  | { readonly name: "free"; readonly member: null }
  | { readonly name: "asked" | "streaming"; readonly member: ServerId };

const FREE: State = { name: "free", member: null };

export class Sources {
  readonly #options: SourcesOptions;
  readonly #tried = new Set<ServerId>();
  #state: State = FREE;
  #askedMs = -Infinity;
  #giveUpAtMs = 0;
  #idleFactor = 1;

  constructor(options: SourcesOptions) {
    this.#options = options;
  }

  /** Returns the member to ask now, or null while the previous request has not timed out. */
  next(nowMs: number): ServerId | null {
    if (nowMs - this.#askedMs < PAUSE_MS) return null;
    if (this.#state.name !== "free" && nowMs < this.#giveUpAtMs) return null;
    // A sender with a low bandwidth limit can pause between two chunks for longer than the idle timeout. Every other
    // sender would pause too, so the timeout doubles until a stream gets through.
    if (this.#state.name === "streaming") this.#idleFactor = Math.min(2 * this.#idleFactor, IDLE_FACTOR_MAX);
    const members = this.#options.members();
    if (members.every((member) => this.#tried.has(member))) this.#tried.clear();
    const untriedMembers = members.filter((member) => !this.#tried.has(member));
    const leader = this.#options.leader();
    const chosen = untriedMembers.find((member) => member === leader) ?? untriedMembers[0] ?? null;
    if (chosen !== null) this.#tried.add(chosen);
    this.#state = chosen === null ? FREE : { name: "asked", member: chosen };
    simulator?.mark("a healing node asks a second member", this.#tried.size > 1);
    this.#askedMs = nowMs;
    this.#giveUpAtMs = nowMs + ANSWER_MS;
    return chosen;
  }

  heard(from: ServerId, nowMs: number): void {
    if (from !== this.#state.member) return;
    this.#state = { name: "streaming", member: from };
    this.#giveUpAtMs = nowMs + this.#idleFactor * this.#options.idleMs;
  }

  /** A stream that has started resumes over the next connection, so its sender gets some time to return. */
  disconnected(from: ServerId, nowMs: number): void {
    if (from !== this.#state.member) return;
    const waitMs = senderTimeoutMs({ ranMs: nowMs - this.#askedMs, idleMs: this.#options.idleMs });
    if (this.#state.name === "streaming") this.#giveUpAtMs = Math.min(this.#giveUpAtMs, nowMs + waitMs);
    else this.lost(from);
  }

  /** Gives up on `from`, which has refused. */
  lost(from: ServerId): void {
    if (from === this.#state.member) this.#state = FREE;
  }

  reset(): void {
    this.#tried.clear();
    this.#state = FREE;
    this.#idleFactor = 1;
  }
}
