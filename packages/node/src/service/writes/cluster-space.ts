import type { RaftStatus, ServerId } from "raft-ts";
import { SPACE } from "../../base/space-level.js";
import type { SpaceLevel, SpaceReport } from "../../base/space-level.js";
import { COPIES } from "../../data-dir/disks/disk-space.js";
import type { DiskSpace } from "../../data-dir/disks/disk-space.js";
import type { Group } from "../../group/group.js";
import type { PeerTransport } from "../../peer/transport.js";
import type { WriteSpace } from "./admission.js";

/** Stands in for a report that is missing. It restricts no write, and NaN says that the store's size is unknown. */
const UNLIMITED: SpaceReport = { level: SPACE.writes, headroomBytes: Infinity, storeBytes: NaN };
/** A voter that lacks what was committed this long ago cannot help to commit the next write. */
const LAG_MS = 500;
/** A member reports again when its headroom has changed by this fraction. */
const REPORTED_PART = 1 / 16;

export interface ClusterSpaceOptions {
  readonly disk: Pick<DiskSpace, "admits" | "shortage" | "level" | "headroomBytes" | "thresholds" | "spend">;
  readonly peers: Pick<PeerTransport, "reaches" | "reportSpace" | "spaceReports">;
  readonly inflightBytes: () => number;
  readonly nameOf: (member: ServerId) => string;
  /** Called when the majority has less space than before. */
  readonly onLess: () => void;
}

type Voter = SpaceReport & { readonly id: ServerId };

/**
 * Reports this member's disk space and, on the leader, tracks which writes both it and a majority of the voters can
 * store (W14). An entry that a majority cannot store would block the log, and with it the compaction that frees space.
 *
 * The leader sorts the members that can help to commit by free space, and takes the majority with the most. The fullest
 * member of that majority sets the limit (`#limitingReport`). A member that has reported nothing counts as `UNLIMITED`.
 */
export class ClusterSpace implements WriteSpace {
  readonly #options: ClusterSpaceOptions;
  /** The members that can help to commit, those with most free space first. It is empty on a follower. */
  #voters: readonly Voter[] = [];
  #limitingReport = UNLIMITED;
  #lastSentReport: SpaceReport | null = null;
  /** The last two samples of the commit index, taken `LAG_MS` apart. A member that lacks `older` is lagging. */
  #commitSamples = { older: 0, newer: 0, atMs: -Infinity };

  constructor(options: ClusterSpaceOptions) {
    this.#options = options;
  }

  get level(): SpaceLevel {
    const { disk, inflightBytes } = this.#options;
    const { headroomBytes, level } = this.#limitingReport;
    // The followers' reports cannot count the writes that are still on their way to them. Each byte of those may take
    // `COPIES` bytes of disk: in the Raft log, in LevelDB's log and in a table.
    const isOverdrawn = COPIES * inflightBytes() > Math.max(0, headroomBytes);
    return Math.min(disk.level, level, isOverdrawn ? SPACE.deletes : SPACE.writes) as SpaceLevel;
  }

  get shortage(): string {
    const { disk, nameOf } = this.#options;
    if (!disk.admits) return `the leader's disk is full: ${disk.shortage}`;
    const names = this.#voters
      .filter((voter) => byFreeSpace(voter, this.#limitingReport) >= 0)
      .map(({ id }) => nameOf(id));
    return `no majority has room, because the disk is full on ${names.sort().join(" and ")}`;
  }

  /** The space that deletions may take, here and on the majority, without touching the last reserve (`upkeep`). */
  get bytesForDeletes(): number {
    const { headroomBytes, thresholds } = this.#options.disk;
    // A threshold is the free space that a kind of write requires. Reports carry none, so this node's stand in.
    const freeBytes = thresholds.writes + Math.min(headroomBytes, this.#limitingReport.headroomBytes);
    return Math.max(freeBytes, thresholds.deletes) - thresholds.upkeep;
  }

  spend(bytes: number): void {
    this.#options.disk.spend(bytes);
  }

  /** Returns the voters that could accept more as the leader than this one does. */
  betterLeaders(group: Pick<Group, "leads" | "status">): ServerId[] {
    const { level } = this.#options.disk;
    if (level === SPACE.writes || !group.leads) return [];
    const { configuration, id: self } = group.status;
    const { voters } = configuration;
    const freerVoters = this.#voters.filter(
      (voter) => voter.level > level && voter.id !== self && voters.includes(voter.id),
    );
    // Another leader helps only if a majority of the voters have more space than this one.
    return 2 * freerVoters.length > voters.length ? freerVoters.map(({ id }) => id) : [];
  }

  tick(nowMs: number, group: Pick<Group, "leads" | "status">, storeBytes: number): void {
    this.#report(storeBytes);
    if (nowMs - this.#commitSamples.atMs < LAG_MS) return;
    this.#commitSamples = { older: this.#commitSamples.newer, newer: group.status.commitIndex, atMs: nowMs };
    this.count(group);
  }

  /** Finds the majority's space anew. Call it when a report arrives, and when the leader changes. */
  count(group: Pick<Group, "leads" | "status"> | undefined): void {
    const previousLevel = this.#limitingReport.level;
    this.#limitingReport = UNLIMITED;
    if (group?.leads === true) {
      const { status } = group;
      this.#voters = this.#usableReports(status).sort(byFreeSpace);
      // Joint consensus needs a majority of both sets of voters.
      this.#limitToMajorityOf(status.configuration.voters);
      this.#limitToMajorityOf(status.configuration.outgoing);
    } else {
      this.#voters = [];
      // A new leader has heard no follower yet, so it takes none for lagging.
      this.#commitSamples.older = 0;
      this.#commitSamples.newer = 0;
    }
    if (this.#limitingReport.level < previousLevel) this.#options.onLess();
  }

  #limitToMajorityOf(ids: readonly ServerId[]): void {
    const majority = Math.floor(ids.length / 2) + 1;
    const freest = this.#voters.filter(({ id }) => ids.includes(id)).slice(0, majority);
    const fullest = freest.at(-1) ?? UNLIMITED;
    if (byFreeSpace(fullest, this.#limitingReport) > 0) this.#limitingReport = fullest;
  }

  /** Returns the reports of the leader and of the reachable members that are not lagging. */
  #usableReports({ id: self, progress }: RaftStatus): Voter[] {
    const { peers } = this.#options;
    const others = progress.flatMap(({ id, matchIndex }) => {
      const report = peers.spaceReports.get(id) ?? UNLIMITED;
      // A full member counts even if it lags, because its disk is then what the operator must hear of.
      const isCounted = matchIndex >= this.#commitSamples.older || report.level < SPACE.writes;
      return id !== self && peers.reaches(id) && isCounted ? [{ ...report, id }] : [];
    });
    // The leader's own disk is judged apart, because it must have space whatever the majority has.
    return [{ ...UNLIMITED, id: self }, ...others];
  }

  /** Sends this member's report to the others, if it has changed enough. */
  #report(storeBytes: number): void {
    const { disk, peers } = this.#options;
    const { headroomBytes, level } = disk;
    const report = { level, headroomBytes, storeBytes };
    if (this.#lastSentReport !== null && !differsEnough(this.#lastSentReport, report)) return;
    this.#lastSentReport = report;
    peers.reportSpace(report);
  }
}

function differsEnough(last: SpaceReport, next: SpaceReport): boolean {
  // `storeBytes` may be NaN, which only `Object.is` finds equal to itself.
  if (last.level !== next.level || !Object.is(last.storeBytes, next.storeBytes)) return true;
  const smallerBytes = Math.min(Math.abs(next.headroomBytes), Math.abs(last.headroomBytes));
  return Math.abs(next.headroomBytes - last.headroomBytes) > REPORTED_PART * smallerBytes;
}

/** Is positive if `a` has less space than `b`. The final 0 replaces the NaN that two infinite headrooms give. */
function byFreeSpace(a: SpaceReport, b: SpaceReport): number {
  return b.level - a.level || b.headroomBytes - a.headroomBytes || 0;
}
