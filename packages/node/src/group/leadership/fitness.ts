import type { RaftStatus, ServerId } from "raft-ts";
import { majority } from "raft-ts";
import { SPACE } from "../../base/space-level.js";
import type { SpaceReport } from "../../base/space-level.js";
import type { FitnessReport } from "../../base/fitness-report.js";
import { NUMERIC_SETTINGS } from "../../settings/numeric/table.js";
import type { Group } from "../group.js";

/** A member has caught up if it has what was committed one look earlier. That holds under any steady load. */
const LOOK_MS = 1_000;
/** A disk is far slower if its syncs take longer by this factor and by this time. */
const FAR_SLOWER = { factor: 4, ms: 20 };
/** A disk that has hung is likely to hang again within this time. */
const LATELY_MS = 60_000;
/** Stands in until a member has reported. */
const UNREPORTED: FitnessReport = {
  priority: NUMERIC_SETTINGS.leaderPriority.default,
  isFit: true,
  isStopping: false,
};

/** A successor can have these flaws, from the mildest to the worst. Each reason for a hand-over tolerates some. */
export const FLAW = {
  none: 0,
  slowDisk: 1,
  backupGap: 2,
  fewerVoters: 3,
  behind: 4,
  fullDisk: 5,
  unfit: 6,
} as const;

export interface Candidate extends FitnessReport {
  readonly id: ServerId;
  /** The worst of its flaws. */
  readonly flaw: number;
  readonly matchIndex: number;
  readonly hasReported: boolean;
}

interface Peers {
  readonly spaceReports: ReadonlyMap<string, SpaceReport>;
  readonly fitnessReports: ReadonlyMap<string, FitnessReport>;
  reaches(member: ServerId): boolean;
  linkTo(name: string): "both" | "one" | "none";
  reportFitness(report: FitnessReport): void;
}

interface FitnessOptions {
  readonly priority: number;
  readonly peers: Peers;
  readonly nameOf: (member: ServerId) => string;
  readonly hasHungDisk: () => boolean;
  readonly syncMs: () => number;
  /** Returns the index after which the backup needs the log, or null if this member has no backup. */
  readonly backupEnd: () => number | null;
}

/** Reports how fit this member is to lead, and judges the others as its successors, for every kind of hand-over (R36). */
export class Fitness {
  readonly #options: FitnessOptions;
  #own: FitnessReport;
  #nextLookMs = 0;
  #hungAtMs = -Infinity;
  /** The commit indexes of the last look and of the one before. The last may be too recent for a distant member. */
  #commitIndexes = { last: Infinity, earlier: Infinity };
  /** The log reached this far at the start. Until a leader commits, the commit index hides what is left to replay. */
  #replayEnd = Infinity;
  /** The voters as of the last judgement. */
  #voters: readonly ServerId[] = [];
  #self: ServerId | null = null;

  constructor(options: FitnessOptions) {
    this.#options = options;
    // Until the group is open, a leader must reckon with this member having any entry that the backup lacks.
    this.#own = { priority: options.priority, isFit: false, isStopping: false, shipsFromIndex: 0 };
    options.peers.reportFitness(this.#own);
  }

  get own(): FitnessReport {
    return this.#own;
  }

  tick(nowMs: number, group: Pick<Group, "appliedIndex" | "hasBacklog" | "lag" | "status">): void {
    if (this.#own.isStopping) return;
    if (this.#options.hasHungDisk()) this.#hungAtMs = nowMs;
    // A member says at once that it has become fitter, because a rolling restart stops the leader next. A fit one is
    // not judged between looks, because it need not have applied what was committed a moment ago.
    if (this.#own.isFit && nowMs < this.#nextLookMs && !group.hasBacklog) {
      const { reachedVoters = 0 } = this.#own;
      if (reachedVoters < this.#voters.length && this.#reachedVoters() > reachedVoters)
        this.#report({ reachedVoters: this.#reachedVoters() });
      return;
    }
    const { appliedIndex, status } = group;
    const { backupEnd, hasHungDisk, syncMs } = this.#options;
    const { base, commitIndex, configuration, id: self, isStoreDamaged, lastIndex, leader } = status;
    const { voters } = configuration;
    this.#voters = voters;
    this.#self = self;
    const reachedVoters = this.#reachedVoters();
    this.#replayEnd = Math.min(this.#replayEnd, lastIndex);
    const hasCaughtUp =
      leader !== null &&
      group.lag === null &&
      !group.hasBacklog &&
      appliedIndex >= this.#replayEnd &&
      appliedIndex >= Math.min(commitIndex, this.#commitIndexes.last);
    const isFit =
      hasCaughtUp && !hasHungDisk() && !isStoreDamaged && reachedVoters >= majority(voters.length);
    const shipsFromIndex = backupEnd() === null ? NaN : base.index;
    const hasHungLately = nowMs - this.#hungAtMs < LATELY_MS;
    this.#report({ isFit, hasHungLately, reachedVoters, shipsFromIndex, syncMs: syncMs() });
    if (nowMs < this.#nextLookMs) return;
    this.#nextLookMs = nowMs + LOOK_MS;
    this.#commitIndexes = { last: commitIndex, earlier: this.#commitIndexes.last };
  }

  /** Tells the others not to hand over to this member. */
  stopping(): void {
    this.#report({ isFit: false, isStopping: true });
  }

  /** Returns the other voters with data: the least flawed first, then the highest priority, then the longest log. */
  candidates({ commitIndex, configuration, id: self, progress }: RaftStatus): Candidate[] {
    const { voters, witnesses } = configuration;
    const neededIndex = Math.min(commitIndex, this.#commitIndexes.earlier);
    return voters
      .filter((id) => id !== self && !witnesses.includes(id))
      .map((id) => {
        // Only a leader knows the others' progress.
        const { matchIndex = Infinity, recentlyActive = true } = progress.find((one) => one.id === id) ?? {};
        const report = this.#options.peers.fitnessReports.get(id) ?? UNREPORTED;
        const flaw = recentlyActive ? this.#flawOf(id, report, matchIndex < neededIndex) : FLAW.unfit;
        return { ...report, id, flaw, matchIndex, hasReported: report !== UNREPORTED };
      })
      .sort((a, b) => a.flaw - b.flaw || b.priority - a.priority || b.matchIndex - a.matchIndex);
  }

  /** Returns the voter that should take over when this leader must go, or null if the Raft core may choose any. */
  successor(status: RaftStatus): ServerId | null {
    const candidates = this.candidates(status);
    const [best] = candidates;
    if (best === undefined || best.flaw === FLAW.unfit) return null;
    const areAlike = candidates.every(
      ({ flaw, priority }) => flaw === best.flaw && priority === best.priority,
    );
    return areAlike ? null : best.id;
  }

  /** Returns whether another voter has the log after `index`, or cannot be heard and so may have it (B4). */
  mayShipFrom(index: number, status: RaftStatus | undefined): boolean {
    const candidates = status === undefined ? [] : this.candidates(status);
    return candidates.some(
      ({ hasReported, shipsFromIndex = NaN }) => !hasReported || shipsFromIndex <= index,
    );
  }

  /** A figure that a member has not reported counts as good. */
  #flawOf(id: ServerId, report: FitnessReport, isBehind: boolean): number {
    const { backupEnd, peers } = this.#options;
    const { isFit, reachedVoters = Infinity, shipsFromIndex = NaN, syncMs = 0 } = report;
    const { reachedVoters: ownVoters = 0, shipsFromIndex: ownIndex = NaN, syncMs: ownMs = 0 } = this.#own;
    if (!peers.reaches(id) || !isFit) return FLAW.unfit;
    if ((peers.spaceReports.get(id)?.level ?? SPACE.writes) !== SPACE.writes) return FLAW.fullDisk;
    if (isBehind) return FLAW.behind;
    if (reachedVoters < ownVoters) return FLAW.fewerVoters;
    if (shipsFromIndex > Math.max(ownIndex, backupEnd() ?? 0)) return FLAW.backupGap;
    if (report.hasHungLately === true) return FLAW.slowDisk;
    return syncMs >= Math.max(ownMs * FAR_SLOWER.factor, ownMs + FAR_SLOWER.ms) ? FLAW.slowDisk : FLAW.none;
  }

  #reachedVoters(): number {
    const { nameOf, peers } = this.#options;
    return this.#voters.filter((id) => id === this.#self || peers.linkTo(nameOf(id)) === "both").length;
  }

  #report(changes: Partial<FitnessReport>): void {
    this.#own = { ...this.#own, ...changes };
    this.#options.peers.reportFitness(this.#own);
  }
}
