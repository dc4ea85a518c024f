import type { Configuration, LogIndex, ServerId } from "raft-ts";

/** The number of checks whose reports are kept, since slow members report late. */
const KEPT = 4;

export type HashVerdict =
  /** More reports are needed. */
  | { readonly kind: "open" }
  /** A majority has reported this hash. */
  | { readonly kind: "right"; readonly hash: string }
  /** The hashes differ, and none has a majority so far. */
  | { readonly kind: "tie" };

export function dataMembers({ learners, outgoing, voters, witnesses }: Configuration): ServerId[] {
  return [...new Set([...voters, ...outgoing, ...learners])].filter((server) => !witnesses.includes(server));
}

/** Returns the members whose hashes count towards a majority. Learners are checked but do not count. */
export function dataVoters({ outgoing, voters, witnesses }: Configuration): ServerId[] {
  return [...new Set([...voters, ...outgoing])].filter((server) => !witnesses.includes(server));
}

/** Collects the hashes that the members report for each hash check, by the log index of the check. */
export class Reports {
  readonly #byIndex = new Map<LogIndex, Map<ServerId, string>>();

  /** Records a hash. Returns false if its check is too old to be kept. */
  add(index: LogIndex, server: ServerId, hash: string): boolean {
    let reports = this.#byIndex.get(index);
    if (reports === undefined) {
      const oldest = Math.min(...this.#byIndex.keys());
      if (this.#byIndex.size >= KEPT && index < oldest) return false;
      reports = new Map();
      this.#byIndex.set(index, reports);
      if (this.#byIndex.size > KEPT) this.#byIndex.delete(oldest as LogIndex);
    }
    reports.set(server, hash);
    return true;
  }

  at(index: LogIndex): ReadonlyMap<ServerId, string> {
    return this.#byIndex.get(index) ?? new Map<ServerId, string>();
  }

  verdict(index: LogIndex, voters: readonly ServerId[]): HashVerdict {
    const reports = this.at(index);
    const counts = new Map<string, number>();
    for (const voter of voters) {
      const hash = reports.get(voter);
      if (hash !== undefined) counts.set(hash, (counts.get(hash) ?? 0) + 1);
    }
    for (const [hash, count] of counts) if (2 * count > voters.length) return { kind: "right", hash };
    return { kind: counts.size > 1 ? "tie" : "open" };
  }
}
