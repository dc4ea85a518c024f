import type { AppendRequest, Configuration, LogIndex, Message, ServerId, Term } from "raft-ts";
import { performance } from "@raftkv/protocol/timers";

const NOBODY: ReadonlySet<ServerId> = new Set();
/** Where entries come less often, there is nothing for them to wait for. */
const OFTEN_MS = 10;
/** Who has asked for a linearizable read so lately may ask again, and waits for the entries then. */
const READERS_MS = 1_000;

export interface QuickFollowersOptions {
  readonly self: ServerId;
  /** See `Raft.configuration`. */
  readonly configuration: () => Configuration;
}

/**
 * Which followers a leader needs for a majority: as few as make one with itself, those that are ahead of the others. The rest are spare: what
 * they are told a little later holds no commit up. Who falls behind, since its disk or its processor stalls, changes places with whoever is ahead of it.
 * A witness is never needed (R24): entries that no other member with data has would have to go through it. While the configuration is joint everybody is
 * needed (§4.3), and so is who reads.
 */
export class QuickFollowers {
  readonly #options: QuickFollowersOptions;
  readonly #nowMs: () => number;
  #configuration: Configuration | null = null;
  #candidates: readonly ServerId[] = [];
  #needed = Infinity;
  #quick: ServerId[] = [];
  #term: Term | null = null;
  readonly #matched = new Map<ServerId, LogIndex>();
  readonly #readAtMs = new Map<ServerId, number>();
  #appendedAtMs = 0;

  constructor(options: QuickFollowersOptions, nowMs = (): number => performance.now()) {
    this.#options = options;
    this.#nowMs = nowMs;
  }

  /** `follower` has everything up to `matchIndex` on its disk, as it said in `term`. */
  acked(follower: ServerId, matchIndex: LogIndex, term: Term): void {
    this.#look();
    if (term !== this.#term) {
      // What it had in another term may be gone.
      this.#term = term;
      this.#matched.clear();
      this.#quick = [];
    }
    this.#matched.set(follower, matchIndex);
    if (this.#quick.includes(follower) || !this.#candidates.includes(follower)) return;
    if (this.#quick.length < this.#needed) {
      this.#quick.push(follower);
      return;
    }
    let last = 0;
    for (let at = 1; at < this.#quick.length; at += 1) if (this.#of(at) < this.#of(last)) last = at;
    if (this.#of(last) < matchIndex) this.#quick[last] = follower;
  }

  /** It has asked how far it must read. */
  reads(follower: ServerId): void {
    this.#readAtMs.set(follower, this.#nowMs());
  }

  /** To whom the appends among `messages` may go later: the very same entries go to all who are needed. */
  spareAmong(messages: readonly Message[]): ReadonlySet<ServerId> {
    this.#look();
    if (this.#quick.length < this.#needed) return NOBODY;
    const appends = messages.filter(hasEntries);
    const first = appends.find(({ to }) => to === this.#quick[0]);
    if (first === undefined || first.term !== this.#term) return NOBODY;
    const nowMs = this.#nowMs();
    const isSeldom = nowMs - this.#appendedAtMs > OFTEN_MS;
    this.#appendedAtMs = nowMs;
    if (isSeldom || appends.length <= this.#needed) return NOBODY;
    const same = new Set<ServerId>();
    for (const { entries, to } of appends)
      if (entries.from === first.entries.from && entries.to === first.entries.to) same.add(to);
    // One of them has more to catch up with than this.
    if (!this.#quick.every((quick) => same.delete(quick))) return NOBODY;
    for (const [reader, atMs] of this.#readAtMs) if (nowMs - atMs < READERS_MS) same.delete(reader);
    return same;
  }

  #of(at: number): number {
    const follower = this.#quick[at];
    return follower === undefined ? 0 : (this.#matched.get(follower) ?? 0);
  }

  #look(): void {
    const configuration = this.#options.configuration();
    if (configuration === this.#configuration) return;
    this.#configuration = configuration;
    const { outgoing, voters, witnesses } = configuration;
    const { self } = this.#options;
    const majority = Math.floor(voters.length / 2) + 1;
    const followers = voters.filter((voter) => voter !== self && !witnesses.includes(voter));
    this.#needed = voters.includes(self) ? majority - 1 : majority;
    // Nobody could take the place of one that falls behind; and one that is alone needs nobody.
    if (outgoing.length > 0 || followers.length <= this.#needed || this.#needed === 0)
      this.#needed = Infinity;
    this.#candidates = followers;
    this.#quick = this.#quick.filter((quick) => followers.includes(quick)).slice(0, this.#needed);
  }
}

function hasEntries(message: Message): message is AppendRequest {
  return message.kind === "appendRequest" && message.entries.from < message.entries.to;
}
