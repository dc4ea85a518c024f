import { randomInt } from "node:crypto";
import { simulator } from "@raftkv/base";
import type { SurveyMessage, SurveyResponse } from "@raftkv/protocol/peer";
import type { Applied } from "@raftkv/store";
import { logIndex } from "raft-ts";
import type { GroupId, LogIndex, RaftStatus, ReadGrant, ServerId } from "raft-ts";
import { dataMembers } from "../replica/hash-reports.js";

/** The id of the reads that a node requests for itself. Client reads are numbered from 1. */
export const OWN_READ_ID = 0;
/** The first round number is random, below this limit, so a late response to an earlier process matches no round. */
const FIRST_ROUND_MAX = 2 ** 47;

type SurveyStatus = Pick<RaftStatus, "configuration" | "configurationIndex" | "currentTerm" | "leader">;

export interface AppliedSurveyOptions {
  readonly group: GroupId;
  readonly self: ServerId;
  readonly raftStatus: () => SurveyStatus;
  /** Returns the last entry applied to the store, or null while the store is unavailable. */
  readonly applied: () => Applied | null;
  /** Whether a member is connected. */
  readonly mayAsk: (member: ServerId) => boolean;
  readonly send: (member: ServerId, message: SurveyMessage) => void;
  /** Requests a read index that is confirmed by a majority. */
  readonly read: (readId: number) => void;
}

/** Reads granted in `term` that arrived before `round` started may be served from the store's current state. */
export interface SurveyOutcome {
  readonly round: number;
  readonly term: number;
}

/**
 * Lets a read skip the wait for committed entries that no member has applied yet (R29).
 *
 * A linearizable read normally waits until the local store has applied the read index. However, no client learns of an
 * entry until some server has applied it (C8). A survey therefore asks the other members how far they have applied, in
 * numbered rounds. If no member was ahead of this store when a read arrived, the store already has everything that the
 * read must see. This is usually the case during a large deletion, which all members apply slowly at the same time.
 */
export class AppliedSurvey {
  readonly #options: AppliedSurveyOptions;
  readonly #firstRound = randomInt(1, FIRST_ROUND_MAX);
  #nextRound = this.#firstRound;
  /** Each member's latest response. */
  readonly #responses = new Map<ServerId, SurveyResponse>();
  #firstReadIndex: LogIndex | null = null;
  #hasRequestedReadIndex = false;

  constructor(options: AppliedSurveyOptions) {
    this.#options = options;
  }

  /** The first round whose responses are valid for a read that arrives now. */
  get nextRound(): number {
    return this.#nextRound;
  }

  /**
   * The first read index obtained since this process started, or null. A restart rolls the store back to its checkpoint
   * (S3), and this index is an upper bound on what the store had applied before the restart.
   */
  get firstReadIndex(): LogIndex | null {
    return this.#firstReadIndex;
  }

  /**
   * Requests `firstReadIndex` as soon as there is a leader. A survey can succeed only after the store has applied that
   * index, so the index should be low. If it were requested later, during a slow entry, it would include the very entry
   * that the survey is meant to skip.
   */
  tick(): void {
    if (this.#firstReadIndex !== null || this.#hasRequestedReadIndex) return;
    if (this.#options.raftStatus().leader === null) return;
    this.#hasRequestedReadIndex = true;
    this.#options.read(OWN_READ_ID);
  }

  /** Records the first read index. An index based on a leader lease is ignored, as the lease may have expired (R19). */
  granted({ index, leaseEndMicros }: ReadGrant): void {
    if (leaseEndMicros === null) this.#firstReadIndex ??= index;
  }

  rejected(readId: number): void {
    if (readId === OWN_READ_ID) this.#hasRequestedReadIndex = false;
  }

  /** Starts a round, unless a member cannot be asked or is already known to be ahead of this store. */
  ask(): void {
    const { applied, group, mayAsk, send, raftStatus } = this.#options;
    const others = this.#others(raftStatus());
    const index = applied()?.index ?? -1;
    const wouldFail = (member: ServerId): boolean =>
      !mayAsk(member) || (this.#responses.get(member)?.index ?? 0) > index;
    simulator?.mark("R29: a member cannot be asked", !others.every(mayAsk));
    if (others.some(wouldFail)) return;
    for (const member of others) send(member, { kind: "surveyRequest", group, round: this.#nextRound });
    this.#nextRound += 1;
  }

  received(from: ServerId, message: SurveyMessage): void {
    const { group, send, raftStatus } = this.#options;
    const { round } = message;
    if (message.kind === "surveyRequest") {
      const status = raftStatus();
      const index = this.#appliedUpperBound(status);
      simulator?.mark(
        "R29: a member reports its first read index instead of its applied index",
        index !== null &&
          index === this.#firstReadIndex &&
          index > (this.#options.applied()?.index ?? Infinity),
      );
      simulator?.mark("R29: a member cannot report yet", index === null);
      if (index !== null)
        send(from, { kind: "surveyResponse", group, round, term: status.currentTerm, index });
    } else if (round >= (this.#responses.get(from)?.round ?? this.#firstRound) && round < this.#nextRound) {
      this.#responses.set(from, message);
    }
  }

  /** Returns null unless the responses prove that no member was ahead. Use the result in this event-loop turn only. */
  outcome(): SurveyOutcome | null {
    const status = this.#options.raftStatus();
    const applied = this.#options.applied();
    const { currentTerm: term, leader } = status;
    if (applied === null || (this.#appliedUpperBound(status) ?? Infinity) > applied.index) return null;
    simulator?.mark("R29: a read waits for an entry of the current term", applied.term !== term);
    // The survey must not miss a new member that this server does not know yet. An earlier leader cannot have sent
    // such a member entries beyond this store's, because the store has already applied an entry of the current term. If
    // the current leader has added a member, the leader responds with at least the index of that change, so the loop
    // below returns null.
    if (applied.term !== term || leader === null || !dataMembers(status.configuration).includes(leader))
      return null;
    let round = Infinity;
    for (const member of this.#others(status)) {
      const response = this.#responses.get(member);
      simulator?.mark(
        "R29: a read waits because a member is ahead",
        response?.term === term && response.index > applied.index,
      );
      simulator?.mark(
        "R29: a report belongs to another term",
        response !== undefined && response.term !== term,
      );
      if (response === undefined || response.term !== term || response.index > applied.index) return null;
      round = Math.min(round, response.round);
    }
    return { round, term };
  }

  /** Returns the index to report in a survey, or null if unknown. It is at least any index this server ever applied. */
  #appliedUpperBound({ configurationIndex }: SurveyStatus): LogIndex | null {
    const applied = this.#options.applied();
    if (applied === null || this.#firstReadIndex === null) return null;
    return logIndex(Math.max(applied.index, this.#firstReadIndex, configurationIndex));
  }

  /** Returns the members to survey. Learners are included, because they serve reads too. */
  #others({ configuration }: SurveyStatus): ServerId[] {
    return dataMembers(configuration).filter((member) => member !== this.#options.self);
  }
}
