import { TICKET_LENGTH } from "./tickets.js";

/** A token that is pushed out still holds until the time that it carries, and after that its client logs in again. */
const GENERATION_MAX = 50_000;

interface Use {
  readonly token: string;
  readonly user: number;
  atMs: number;
}

/**
 * Remembers when each token of etcd's API was last shown to this member. etcd's clients never renew a token, since there each use
 * gives it its whole time again. Two generations keep the tokens of recent use without reordering anything for a call.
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

  /** Counts a use and returns the user's number, or 0 if the token is unknown or was idle for too long. */
  use(token: string, nowMs: number): number {
    const young = this.#young.get(token);
    const use = young ?? this.#old.get(token);
    if (use === undefined || nowMs - use.atMs >= this.#ttlMs) return 0;
    use.atMs = nowMs;
    if (young === undefined) this.#keep(use);
    return use.user;
  }

  /** Takes a token whose signature and time were found valid. */
  add(token: string, user: number, nowMs: number): void {
    // The copy lets go of the header that the token was cut from.
    if (token.length === TICKET_LENGTH)
      this.#keep({ token: Buffer.from(token).toString(), user, atMs: nowMs });
  }

  #keep(use: Use): void {
    if (this.#young.size >= this.#generationMax)
      [this.#old, this.#young] = [this.#young, new Map<string, Use>()];
    this.#young.set(use.token, use);
  }
}
