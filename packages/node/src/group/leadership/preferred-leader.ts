import type { ServerId } from "raft-ts";
import type { FitnessReport } from "../../base/fitness-report.js";
import type { Logger } from "../../log-lines/logger.js";
import { FLAW } from "./fitness.js";
import type { Candidate, Fitness } from "./fitness.js";
import type { Group } from "../group.js";

const LOOK_MS = 1_000;
/** A member must have been fit for this long. From the third hand-over to it on, the time doubles with each. */
const STEADY_MS = { first: 3_000, last: 300_000 };
/** The hand-overs to a member are forgotten once the last one is this old. */
const FORGET_MS = 30 * 60_000;

interface PreferredLeaderOptions {
  readonly fitness: Fitness;
  readonly logger: Logger;
  readonly nameOf: (member: ServerId) => string;
}

/** This member keeps these observations of each voter with a higher priority. */
interface Acquaintance {
  fitSinceMs: number;
  handOvers: number;
  handedOverAtMs: number;
}

/**
 * Moves leadership to the flawless voter with the highest `--leader-priority` (R36). The Raft core's own priority is not
 * used, because it delays a campaign even if no other member can win.
 */
export class PreferredLeader {
  readonly #options: PreferredLeaderOptions;
  readonly #records = new Map<string, Acquaintance>();
  #nextLookMs = 0;
  /** The term in which this member led at the last look, or 0. */
  #ledTerm = 0;

  constructor(options: PreferredLeaderOptions) {
    this.#options = options;
  }

  tick(nowMs: number, group: Group): void {
    const { fitness } = this.#options;
    if (nowMs < this.#nextLookMs || fitness.own.isStopping) return;
    this.#nextLookMs = nowMs + LOOK_MS;
    const { status } = group;
    const candidates = fitness.candidates(status);
    this.#observe(nowMs, candidates);
    const isSettled = status.transfer === null && status.configurationIndex <= status.commitIndex;
    if (group.isCaughtUpLeader && this.#ledTerm === status.currentTerm && isSettled)
      this.#handOver(nowMs, group, candidates);
    this.#ledTerm = group.leads ? status.currentTerm : 0;
  }

  /** Notes a member's report. A planned stop is no sign that the member keeps failing. */
  heard(member: string, { isFit, isStopping }: FitnessReport): void {
    const record = this.#records.get(member);
    if (isStopping) this.#records.delete(member);
    else if (!isFit && record !== undefined) record.fitSinceMs = Infinity;
  }

  /** A follower keeps these records too, so that it need not begin to wait when it is elected. */
  #observe(nowMs: number, candidates: readonly Candidate[]): void {
    for (const id of this.#records.keys())
      if (!candidates.some((candidate) => candidate.id === id)) this.#records.delete(id);
    for (const { flaw, id, priority } of candidates) {
      const isPreferred = priority > this.#options.fitness.own.priority;
      if (!isPreferred && !this.#records.has(id)) continue;
      const record = this.#records.get(id) ?? { fitSinceMs: Infinity, handOvers: 0, handedOverAtMs: nowMs };
      this.#records.set(id, record);
      record.fitSinceMs = isPreferred && flaw === FLAW.none ? Math.min(record.fitSinceMs, nowMs) : Infinity;
      if (nowMs - record.handedOverAtMs >= FORGET_MS) record.handOvers = 0;
    }
  }

  #handOver(nowMs: number, group: Group, candidates: readonly Candidate[]): void {
    const { logger, nameOf } = this.#options;
    for (const { id } of candidates) {
      const record = this.#records.get(id);
      if (record === undefined) continue;
      const steadyMs = Math.min(STEADY_MS.first * 2 ** Math.max(0, record.handOvers - 1), STEADY_MS.last);
      if (nowMs - record.fitSinceMs < steadyMs) continue;
      this.#records.set(id, { fitSinceMs: nowMs, handOvers: record.handOvers + 1, handedOverAtMs: nowMs });
      logger.info(
        { peer: nameOf(id) },
        `handing over to ${nameOf(id)}, which has a higher --leader-priority`,
      );
      return group.handOver(id);
    }
  }
}
