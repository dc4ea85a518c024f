import { TICKET_LENGTH } from "./tickets.js";

/** The maximum tokens per generation. An evicted token stays valid only until its signed expiry time. */
const GENERATION_MAX = 50_000;

interface Use {
  readonly token: string;
  readonly user: number;
  atMs: number;
}

/**
 * Keeps a token of etcd's API valid past its signed expiry time, as long as the token is in use on this member. etcd's
 * clients rely on this and never renew a token, because etcd extends a token's lifetime on every use.
 *
 * The two maps (generations) approximate an LRU cache. When `#young` is full, the tokens in `#old` are evicted and
 * `#young` becomes `#old`.
 */
export class TokensInUse {
  readonly #ttlMs: number;
  readonly #generationMax: number;
  #young = new Map<string, Use>();
  #old = new Map<string, Use>();

  constructor(ttlMs: number, generationMax = GENERATION_MAX) {
    this.#ttlMs = ttlMs;
    this.#generationMax = generationMax;
  }

  /** Records a use. Returns the user's number, or 0 if the token is unknown or has been idle for too long. */
  use(token: string, nowMs: number): number {
    const young = this.#young.get(token);
    const use = young ?? this.#old.get(token);
    if (use === undefined || nowMs - use.atMs >= this.#ttlMs) return 0;
    use.atMs = nowMs;
    if (young === undefined) this.#keep(use);
    return use.user;
  }

  /** Adds a token whose signature and expiry time have been verified. */
  add(token: string, user: number, nowMs: number): void {
    // The token is copied because a substring would keep the whole request header alive.
    if (token.length === TICKET_LENGTH)
      this.#keep({ token: Buffer.from(token).toString(), user, atMs: nowMs });
  }

  #keep(use: Use): void {
    if (this.#young.size >= this.#generationMax)
      [this.#old, this.#young] = [this.#young, new Map<string, Use>()];
    this.#young.set(use.token, use);
  }
}
