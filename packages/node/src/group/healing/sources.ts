import type { ServerId } from "raft-ts";
import { senderTimeoutMs } from "../snapshot/sender-timeout.js";

/** A member that has not started streaming within this time may be down, or too old to understand the request. */
const ANSWER_MS = 2_000;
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

/** Chooses the member to ask for a snapshot: first the leader, which is furthest ahead, then the others (R26). */
export class Sources {
  readonly #options: SourcesOptions;
  readonly #tried = new Set<ServerId>();
  /** The member whose snapshot is awaited, or null if another may be asked. */
  #current: ServerId | null = null;
  #askedMs = -Infinity;
  #giveUpAtMs = 0;
  #hasStreamStarted = false;
  #idleFactor = 1;

  constructor(options: SourcesOptions) {
    this.#options = options;
  }

  /** Returns the member to ask now, or null while the previous request has not timed out. */
  next(nowMs: number): ServerId | null {
    if (nowMs - this.#askedMs < PAUSE_MS) return null;
    if (this.#current !== null && nowMs < this.#giveUpAtMs) return null;
    // A sender with a low bandwidth limit can pause between two chunks for longer than the idle timeout. Every other
    // sender would pause too, so the timeout doubles until a stream gets through.
    if (this.#current !== null && this.#hasStreamStarted)
      this.#idleFactor = Math.min(2 * this.#idleFactor, IDLE_FACTOR_MAX);
    this.#hasStreamStarted = false;
    const members = this.#options.members();
    if (members.every((member) => this.#tried.has(member))) this.#tried.clear();
    const untriedMembers = members.filter((member) => !this.#tried.has(member));
    const leader = this.#options.leader();
    this.#current = untriedMembers.find((member) => member === leader) ?? untriedMembers[0] ?? null;
    if (this.#current !== null) this.#tried.add(this.#current);
    this.#askedMs = nowMs;
    this.#giveUpAtMs = nowMs + ANSWER_MS;
    return this.#current;
  }

  heard(from: ServerId, nowMs: number): void {
    if (from !== this.#current) return;
    this.#hasStreamStarted = true;
    this.#giveUpAtMs = nowMs + this.#idleFactor * this.#options.idleMs;
  }

  /** A stream that has started resumes over the next connection, so its sender gets some time to return. */
  disconnected(from: ServerId, nowMs: number): void {
    if (from !== this.#current) return;
    const waitMs = senderTimeoutMs({ ranMs: nowMs - this.#askedMs, idleMs: this.#options.idleMs });
    if (this.#hasStreamStarted) this.#giveUpAtMs = Math.min(this.#giveUpAtMs, nowMs + waitMs);
    else this.lost(from);
  }

  /** Gives up on `from`, which has refused. */
  lost(from: ServerId): void {
    if (from === this.#current) this.#current = null;
  }

  reset(): void {
    this.#tried.clear();
    this.#current = null;
    this.#idleFactor = 1;
  }
}
