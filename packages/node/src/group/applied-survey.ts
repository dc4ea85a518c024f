import { randomInt } from "node:crypto";
import type { SurveyMessage, SurveyResponse } from "@raftkv/protocol";
import type { Applied } from "@raftkv/store";
import { logIndex } from "raft-ts";
import type { GroupId, LogIndex, RaftStatus, ReadGrant, ServerId } from "raft-ts";
import { dataMembers } from "./replica/hash-reports.js";

/** The reads of clients are numbered from 1, so this id is free. */
const OWN_READ_ID = 0;
/** Rounds begin at a random number below this, so that an answer to this server's last run fits no round of this one. */
const FIRST_ROUND_MAX = 2 ** 47;

type Standing = Pick<RaftStatus, "configuration" | "configurationIndex" | "currentTerm" | "leader">;

export interface AppliedSurveyOptions {
  readonly group: GroupId;
  readonly self: ServerId;
  readonly standing: () => Standing;
  /** The last entry in the store; null while none serves. */
  readonly applied: () => Applied | null;
  /** Whether a member is connected, and of a version that knows the question. */
  readonly mayAsk: (member: ServerId) => boolean;
  readonly send: (member: ServerId, message: SurveyMessage) => void;
  /** Has a majority confirm a read index. */
  readonly read: (readId: number) => void;
}

/** Reads that were granted in `term`, and came before `round` was asked, may be answered from the store as it is. */
export interface SurveyOutcome {
  readonly round: number;
  readonly term: number;
}

/**
 * Finds out whether any server has applied more of the log than this one (R29).
 *
 * Nobody is told of an entry before some server has applied it (C8), so that is the moment in which it takes effect. If no server was ahead
 * of this store when a read came, the store holds all that the read must see, however much is committed beyond it. That is so for most
 * of a large deletion, which takes its time on all members at once.
 */
export class AppliedSurvey {
  readonly #options: AppliedSurveyOptions;
  readonly #firstRound = randomInt(1, FIRST_ROUND_MAX);
  #nextRound = this.#firstRound;
  /** The answer of each member to the latest round that it has answered. */
  readonly #answers = new Map<ServerId, SurveyResponse>();
  /**
   * The first read index since the start. A start returns the store to its checkpoint (S3), and this is all that bounds what an
   * earlier run has applied.
   */
  #firstReadIndex: LogIndex | null = null;
  #isReading = false;

  constructor(options: AppliedSurveyOptions) {
    this.#options = options;
  }

  /** The first round whose answers count for a read that is here now. */
  get nextRound(): number {
    return this.#nextRound;
  }

  /** Nothing that an earlier run of this server has applied or answered lies above this index; null until it is known. */
  get firstReadIndex(): LogIndex | null {
    return this.#firstReadIndex;
  }

  /** Gets the first read index early, since one that is taken during a deletion lies behind it. */
  tick(): void {
    if (this.#firstReadIndex !== null || this.#isReading) return;
    if (this.#options.standing().leader === null) return;
    this.#isReading = true;
    this.#options.read(OWN_READ_ID);
  }

  /** A lease does not count, since nobody checks afterwards that it still held (R19). */
  granted({ index, leaseEndMicros }: ReadGrant): void {
    if (leaseEndMicros === null) this.#firstReadIndex ??= index;
  }

  rejected(readId: number): void {
    if (readId === OWN_READ_ID) this.#isReading = false;
  }

  /** Begins a round, unless it is known to fail. */
  ask(): void {
    const { applied, group, mayAsk, send, standing } = this.#options;
    const others = this.#others(standing());
    const index = applied()?.index ?? -1;
    const isInVain = (member: ServerId): boolean =>
      !mayAsk(member) || (this.#answers.get(member)?.index ?? 0) > index;
    if (others.some(isInVain)) return;
    for (const member of others) send(member, { kind: "surveyRequest", group, round: this.#nextRound });
    this.#nextRound += 1;
  }

  received(from: ServerId, message: SurveyMessage): void {
    const { group, send, standing } = this.#options;
    const { round } = message;
    if (message.kind === "surveyRequest") {
      const now = standing();
      const index = this.#bound(now);
      if (index !== null) send(from, { kind: "surveyResponse", group, round, term: now.currentTerm, index });
    } else if (round >= (this.#answers.get(from)?.round ?? this.#firstRound) && round < this.#nextRound) {
      this.#answers.set(from, message);
    }
  }

  /** Null unless the answers prove that nobody was ahead of this store. It is valid in this turn. */
  outcome(): SurveyOutcome | null {
    const now = this.#options.standing();
    const applied = this.#options.applied();
    const { currentTerm: term, leader } = now;
    if (applied === null || (this.#bound(now) ?? Infinity) > applied.index) return null;
    // The next entry is then this leader's, and its own answer shows that it has sent it to the present members alone.
    if (applied.term !== term || leader === null || !dataMembers(now.configuration).includes(leader))
      return null;
    let round = Infinity;
    for (const member of this.#others(now)) {
      const answer = this.#answers.get(member);
      if (answer === undefined || answer.term !== term || answer.index > applied.index) return null;
      round = Math.min(round, answer.round);
    }
    return { round, term };
  }

  /** See `SurveyResponse.index`; null while it is not known. */
  #bound({ configurationIndex }: Standing): LogIndex | null {
    const applied = this.#options.applied();
    if (applied === null || this.#firstReadIndex === null) return null;
    return logIndex(Math.max(applied.index, this.#firstReadIndex, configurationIndex));
  }

  /** Learners are among them: they answer reads too. */
  #others({ configuration }: Standing): ServerId[] {
    return dataMembers(configuration).filter((member) => member !== this.#options.self);
  }
}
