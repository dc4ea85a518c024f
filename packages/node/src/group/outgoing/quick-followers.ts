import type { AppendRequest, Configuration, LogIndex, Message, ServerId, Term } from "raft-ts";
import { performance } from "@raftkv/base/timers";
import { READERS_MS } from "../reads/readers.js";

const NOBODY: ReadonlySet<ServerId> = new Set();
/** If appends are further apart than this, none is delayed, because no second append would come in time to merge. */
const APPEND_GAP_MS_MAX = 10;

export interface QuickFollowersOptions {
  readonly self: ServerId;
  readonly configuration: () => Configuration;
}

/**
 * Picks the "quick" followers: the fastest ones, just enough to form a majority with the leader. The other followers
 * are "spare": their appends can be delayed and merged without delaying a commit. If a spare follower overtakes a quick
 * one, the two swap roles. No follower is spare during joint consensus (§4.3).
 *
 * A witness is never quick. Otherwise committed entries could exist only on the leader and the witness, and if the
 * leader failed, the witness would have to pass them on to a data member (R24).
 */
export class QuickFollowers {
  readonly #options: QuickFollowersOptions;
  readonly #nowMs: () => number;
  #configuration: Configuration | null = null;
  /** The followers that may become quick: the voters that have data. */
  #candidates: readonly ServerId[] = [];
  /** The number of quick followers that a majority needs, or Infinity if no follower can be spare. */
  #quickCountNeeded = Infinity;
  #quick: ServerId[] = [];
  #term: Term | null = null;
  readonly #matchIndexes = new Map<ServerId, LogIndex>();
  readonly #readAtMs = new Map<ServerId, number>();
  #appendedAtMs = 0;

  constructor(options: QuickFollowersOptions, nowMs = (): number => performance.now()) {
    this.#options = options;
    this.#nowMs = nowMs;
  }

  /** Records an acknowledgement. The follower takes the place of the slowest quick follower if it is ahead of it. */
  acked(follower: ServerId, matchIndex: LogIndex, term: Term): void {
    this.#syncConfiguration();
    if (term !== this.#term) {
      // Entries that were acknowledged in another term may have been truncated since.
      this.#term = term;
      this.#matchIndexes.clear();
      this.#quick = [];
    }
    this.#matchIndexes.set(follower, matchIndex);
    if (this.#quick.includes(follower) || !this.#candidates.includes(follower)) return;
    if (this.#quick.length < this.#quickCountNeeded) {
      this.#quick.push(follower);
      return;
    }
    let slowestAt = 0;
    for (let at = 1; at < this.#quick.length; at += 1)
      if (this.#matchIndexAt(at) < this.#matchIndexAt(slowestAt)) slowestAt = at;
    if (this.#matchIndexAt(slowestAt) < matchIndex) this.#quick[slowestAt] = follower;
  }

  /** Records that `follower` has requested a read index. */
  reads(follower: ServerId): void {
    this.#readAtMs.set(follower, this.#nowMs());
  }

  /** Whether clients read or watch at `follower`, which it shows by requesting read indexes (see `Readers`). */
  hasReaders(follower: ServerId): boolean {
    const readAtMs = this.#readAtMs.get(follower);
    return readAtMs !== undefined && this.#nowMs() - readAtMs < READERS_MS;
  }

  /** Returns the spare followers that are being sent the same entries as all the quick followers. */
  spareAmong(messages: readonly Message[]): ReadonlySet<ServerId> {
    this.#syncConfiguration();
    if (this.#quick.length < this.#quickCountNeeded) return NOBODY;
    const appends = messages.filter(hasEntries);
    const quickAppend = appends.find(({ to }) => to === this.#quick[0]);
    if (quickAppend === undefined || quickAppend.term !== this.#term) return NOBODY;
    const nowMs = this.#nowMs();
    const areAppendsRare = nowMs - this.#appendedAtMs > APPEND_GAP_MS_MAX;
    this.#appendedAtMs = nowMs;
    if (areAppendsRare || appends.length <= this.#quickCountNeeded) return NOBODY;
    const recipients = new Set<ServerId>();
    for (const { entries, to } of appends)
      if (entries.from === quickAppend.entries.from && entries.to === quickAppend.entries.to)
        recipients.add(to);
    // Remove the quick followers, which leaves the spare ones. If a quick follower is not among the recipients of these
    // entries, it is still catching up, so delay nothing.
    if (!this.#quick.every((quick) => recipients.delete(quick))) return NOBODY;
    for (const follower of recipients) if (this.hasReaders(follower)) recipients.delete(follower);
    return recipients;
  }

  #matchIndexAt(at: number): number {
    const follower = this.#quick[at];
    return follower === undefined ? 0 : (this.#matchIndexes.get(follower) ?? 0);
  }

  #syncConfiguration(): void {
    const configuration = this.#options.configuration();
    if (configuration === this.#configuration) return;
    this.#configuration = configuration;
    const { outgoing, voters, witnesses } = configuration;
    const { self } = this.#options;
    const majority = Math.floor(voters.length / 2) + 1;
    const followers = voters.filter((voter) => voter !== self && !witnesses.includes(voter));
    this.#quickCountNeeded = voters.includes(self) ? majority - 1 : majority;
    // No follower is spare in joint consensus, or when a majority needs all of the followers or none of them.
    if (outgoing.length > 0 || followers.length <= this.#quickCountNeeded || this.#quickCountNeeded === 0)
      this.#quickCountNeeded = Infinity;
    this.#candidates = followers;
    this.#quick = this.#quick.filter((quick) => followers.includes(quick)).slice(0, this.#quickCountNeeded);
  }
}

function hasEntries(message: Message): message is AppendRequest {
  return message.kind === "appendRequest" && message.entries.from < message.entries.to;
}
