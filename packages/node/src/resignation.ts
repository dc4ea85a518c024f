import type { ServerId } from "raft-ts";
import type { Backup } from "./backup/ship/backup.js";
import { lagText } from "./base/lag.js";
import type { HungDisks } from "./data-dir/disks/hung-disks.js";
import type { Logger } from "./log-lines/logger.js";
import { hungDiskText } from "./service/disk-findings.js";
import type { ClusterSpace } from "./service/writes/cluster-space.js";
import { FLAW } from "./group/leadership/fitness.js";
import type { Candidate, Fitness } from "./group/leadership/fitness.js";
import type { Group } from "./group/group.js";
import { HandOver } from "./group/leadership/hand-over.js";

/**
 * A long entry holds up every member. So a leader counts as stuck only once another member has been past the entry for
 * this long, and for this many times as long as that member needed.
 */
const STUCK = { ms: 10_000, factor: 2 };
/**
 * A hung disk is a reason to go once it has held up the applying for `haltMs`. Each new term renews all leases, so the
 * hang must have lasted for `againMs` if the successor's disk has hung lately too, and for `harmlessMs` if writes go on.
 */
const HUNG = { haltMs: 1_000, againMs: 10_000, harmlessMs: 30_000 };

export interface ResignationParts {
  readonly backup: Pick<Backup, "lackedIndex"> | null;
  readonly clusterSpace: Pick<ClusterSpace, "betterLeaders">;
  readonly fitness: Fitness;
  readonly hungDisks: Pick<HungDisks, "folders">;
  readonly space: { readonly admits: boolean };
  readonly logger: Logger;
  readonly nameOf: (member: ServerId) => string;
}

/** Makes a leader hand over when it cannot do its work and another member can, and says why (W14, R36, B4). */
export class Resignation {
  readonly #group: Group;
  readonly #parts: ResignationParts;
  readonly #handOver: HandOver;
  /** When applying came to a halt at `index`, and since when another member has been ahead without a break. */
  #halt = { index: -1, sinceMs: 0, overtakenMs: 0 };
  /** The last time at which none of the disks hung. */
  #soundAtMs = 0;

  constructor(group: Group, parts: ResignationParts) {
    this.#group = group;
    this.#parts = parts;
    this.#handOver = new HandOver(group);
  }

  tick(nowMs: number): void {
    const { hungDisks, logger, nameOf, space } = this.#parts;
    if (hungDisks.folders.length === 0) this.#soundAtMs = nowMs;
    const [why, to] = (this.#group.leads && this.#reason(nowMs)) || [];
    if (!this.#group.leads) this.#halt.index = -1;
    if (to === undefined) {
      // A node whose disk admits no writes keeps its backoff, so that two full nodes do not keep trading leadership.
      if (why === undefined && space.admits) this.#handOver.tick(nowMs, true);
    } else if (this.#handOver.tick(nowMs, false, to.id))
      logger.warn({ peer: nameOf(to.id) }, `handing over to ${nameOf(to.id)}, because ${why}`);
  }

  /** Returns a reason to go, and the best member that would do better in that respect, if there is one. */
  #reason(nowMs: number): [string, Candidate | undefined] | null {
    const { backup, clusterSpace, hungDisks } = this.#parts;
    const better = clusterSpace.betterLeaders(this.#group);
    if (better.length > 0)
      return ["a majority has more disk space", this.#best(FLAW.fullDisk, ({ id }) => better.includes(id))];
    const isStuck = this.#isStuck(nowMs);
    if (hungDisks.folders.length > 0) {
      // If the others commit nothing without this log, they could elect nobody either, and reads would end too.
      const { isLogStalled, status } = this.#group;
      const isNeeded = isLogStalled && status.commitIndex <= status.durableIndex;
      const holdsUpWrites = isLogStalled || nowMs - this.#halt.sinceMs >= HUNG.haltMs;
      const helps = ({ hasHungLately = false }: Candidate): boolean => {
        const waitMs = holdsUpWrites ? Number(hasHungLately) * HUNG.againMs : HUNG.harmlessMs;
        return !isNeeded && nowMs - this.#soundAtMs >= waitMs;
      };
      return [hungDiskText(hungDisks.folders), this.#best(FLAW.behind, helps)];
    }
    if (isStuck) return [`this node cannot apply entry ${this.#halt.index + 1}`, this.#best(FLAW.behind)];
    // A log can be far ahead of its store and win an election. Clients would wait until the store has caught up.
    const lag = this.#group.isCaughtUpLeader ? null : this.#group.lag;
    if (lag !== null || (this.#group.hasBacklog && !this.#group.isCaughtUpLeader))
      return [
        `this node is ${lag === null ? "still applying what it has missed" : lagText(lag)}`,
        this.#best(
          FLAW.fewerVoters,
          ({ hasHungLately = false, hasReported }) => hasReported && !hasHungLately,
        ),
      ];
    const lackedIndex = backup?.lackedIndex ?? null;
    if (lackedIndex === null) return null;
    const holder = this.#best(FLAW.behind, ({ shipsFromIndex = NaN }) => shipsFromIndex <= lackedIndex);
    return [`its log still has the entries after ${lackedIndex}, which the backup lacks`, holder];
  }

  #isStuck(nowMs: number): boolean {
    const { appliedIndex: index, isApplying } = this.#group;
    if (index !== this.#halt.index || !isApplying) {
      this.#halt = { index, sinceMs: nowMs, overtakenMs: nowMs };
      return false;
    }
    if (this.#best(FLAW.behind, ({ hasReported }) => hasReported) === undefined)
      this.#halt.overtakenMs = nowMs;
    const { overtakenMs, sinceMs } = this.#halt;
    return nowMs - overtakenMs >= Math.max(STUCK.ms, STUCK.factor * (overtakenMs - sinceMs));
  }

  #best(flawMax: number, helps: (candidate: Candidate) => boolean = () => true): Candidate | undefined {
    return this.#parts.fitness
      .candidates(this.#group.status)
      .find((one) => one.flaw <= flawMax && helps(one));
  }
}
