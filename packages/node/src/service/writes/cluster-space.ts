// A disk's *room* is a level that says which kinds of writes still fit (base/room.ts). Its *headroom* is the number of
// free bytes beyond those that client writes require. Every member reports both to the others.
import type { RaftStatus, ServerId } from "raft-ts";
import { ROOM } from "../../base/room.js";
import type { Room, RoomReport } from "../../base/room.js";
import { COPIES } from "../../data-dir/disk-space.js";
import type { DiskSpace } from "../../data-dir/disk-space.js";
import type { Group } from "../../group/group.js";
import type { PeerTransport } from "../../peer/transport.js";
import type { Vitals } from "../vitals/vitals.js";
import type { WriteSpace } from "./admission.js";

/** A voter that lacks what was committed this long ago cannot help to commit the next write. */
const LAG_MS = 500;
/** A member of an earlier release is asked at this interval, and when writes have taken this part of its headroom. */
const ASK = { everyMs: 1_000, part: 1 / 16 };
/** A member reports again when its headroom has changed by this part. */
const REPORTED_PART = 1 / 16;
const UNKNOWN: RoomReport = { room: ROOM.writes, headroomBytes: Infinity, storeBytes: NaN };

export interface ClusterSpaceOptions {
  readonly disk: DiskSpace;
  readonly peers: Pick<PeerTransport, "reaches" | "reportRoom" | "rooms">;
  readonly segmentBytes: number;
  readonly inflightBytes: () => number;
  readonly nameOf: (member: ServerId) => string;
  readonly vitalsOf: (member: ServerId) => Promise<Vitals | null>;
  /** Called when the majority has less room than before. */
  readonly onLess: () => void;
}

type Voter = RoomReport & { readonly id: ServerId };

/**
 * Reports this member's disk space and, on the leader, tracks which writes both it and a majority of the voters can
 * store (W14). An entry that a majority cannot store would block the log, and with it the compaction that frees space.
 */
export class ClusterSpace implements WriteSpace {
  readonly #options: ClusterSpaceOptions;
  /**
   * Members of earlier releases report nothing, so their room is derived from their status (vitals), which is polled.
   * `atMs` is Infinity while a poll is in flight.
   */
  readonly #asked = new Map<ServerId, { report: RoomReport; atMs: number; spentBytes: number }>();
  /** The members that can help to commit, the roomiest first. It is empty on a follower. */
  #voters: readonly Voter[] = [];
  /** The report of the fullest member within the majority that has the most space. */
  #majority = UNKNOWN;
  #reported: RoomReport | null = null;
  /** The last two samples of the commit index, taken `LAG_MS` apart. A member that lacks `older` is lagging. */
  #commits = { older: 0, newer: 0, atMs: -Infinity };
  #spentBytes = 0;

  constructor(options: ClusterSpaceOptions) {
    this.#options = options;
  }

  get room(): Room {
    const { disk, inflightBytes } = this.#options;
    const { headroomBytes, room } = this.#majority;
    // The followers' reports cannot count the writes that are still on their way to them.
    const isOverdrawn = COPIES * inflightBytes() > Math.max(0, headroomBytes);
    return Math.min(disk.room, room, isOverdrawn ? ROOM.deletes : ROOM.writes) as Room;
  }

  get shortage(): string {
    const { disk, nameOf } = this.#options;
    if (!disk.admits) return `the leader's disk is full: ${disk.shortage}`;
    const names = this.#voters
      .filter((voter) => byRoom(voter, this.#majority) >= 0)
      .map(({ id }) => nameOf(id));
    return `no majority has room, because the disk is full on ${names.sort().join(" and ")}`;
  }

  get bytesForDeletes(): number {
    const { headroomBytes, thresholds } = this.#options.disk;
    const freeBytes = thresholds.writes + Math.min(headroomBytes, this.#majority.headroomBytes);
    return Math.max(freeBytes, thresholds.deletes) - thresholds.upkeep;
  }

  spend(bytes: number): void {
    this.#spentBytes += COPIES * bytes;
    this.#options.disk.spend(bytes);
  }

  /** Returns a member that could accept more as the leader than this one does, or null. */
  betterLeader(group: Group): ServerId | null {
    const { room } = this.#options.disk;
    if (room === ROOM.writes || !group.leads) return null;
    const { configuration, id: self } = group.status;
    const { voters, witnesses } = configuration;
    const roomier = this.#voters.filter(
      (one) => one.room > room && one.id !== self && voters.includes(one.id),
    );
    if (2 * roomier.length <= voters.length) return null;
    return roomier.find(({ id }) => !witnesses.includes(id))?.id ?? null;
  }

  tick(nowMs: number, group: Group, storeBytes: number): void {
    this.#report(storeBytes);
    if (nowMs - this.#commits.atMs < LAG_MS && this.#asked.size === 0) return;
    if (nowMs - this.#commits.atMs >= LAG_MS)
      this.#commits = { older: this.#commits.newer, newer: group.status.commitIndex, atMs: nowMs };
    this.#askOlderMembers(nowMs, group);
    this.count(group);
  }

  /** Finds the majority's room anew. Call it when a report arrives, and when the leader changes. */
  count(group: Group | undefined): void {
    const before = this.#majority.room;
    const status = group?.leads === true ? group.status : null;
    // A new leader has heard no follower yet, so it takes none for lagging.
    if (status === null) this.#commits.older = this.#commits.newer = 0;
    this.#voters = status === null ? [] : this.#inStep(status).sort(byRoom);
    this.#majority = UNKNOWN;
    for (const ids of [status?.configuration.voters ?? [], status?.configuration.outgoing ?? []]) {
      const majority = this.#voters.filter(({ id }) => ids.includes(id)).slice(0, (ids.length >> 1) + 1);
      const fullest = majority.at(-1) ?? UNKNOWN;
      if (byRoom(fullest, this.#majority) > 0) this.#majority = fullest;
    }
    if (this.#majority.room < before) this.#options.onLess();
  }

  /** Returns the reports of the leader and of the reachable members that are not lagging. */
  #inStep({ id: self, progress }: RaftStatus): Voter[] {
    const { peers } = this.#options;
    const others = progress.flatMap(({ id, matchIndex }) => {
      const report = peers.rooms.get(id) ?? this.#asked.get(id)?.report ?? UNKNOWN;
      // A full member counts even if it lags, because its disk is then what the operator must hear of.
      const counts = matchIndex >= this.#commits.older || report.room < ROOM.writes;
      return id !== self && peers.reaches(id) && counts ? [{ ...report, id }] : [];
    });
    // The leader's own disk is judged apart, because it must have room whatever the majority has.
    return [{ ...UNKNOWN, id: self }, ...others];
  }

  /** Sends this member's report to the others, if it has changed enough. */
  #report(storeBytes: number): void {
    const { disk, peers } = this.#options;
    const { headroomBytes, room } = disk;
    const last = this.#reported;
    if (last?.room === room && Object.is(last.storeBytes, storeBytes)) {
      const nearerBytes = Math.min(Math.abs(headroomBytes), Math.abs(last.headroomBytes));
      if (!(Math.abs(headroomBytes - last.headroomBytes) > REPORTED_PART * nearerBytes)) return;
    }
    this.#reported = { room, headroomBytes, storeBytes };
    peers.reportRoom(this.#reported);
  }

  #askOlderMembers(nowMs: number, group: Group): void {
    const { peers, vitalsOf } = this.#options;
    const voters = group.leads ? group.status.configuration.voters : [];
    const silent = voters.filter((id) => peers.reaches(id) && !peers.rooms.has(id));
    for (const id of this.#asked.keys()) if (!silent.includes(id)) this.#asked.delete(id);
    for (const id of silent) {
      const last = this.#asked.get(id) ?? { report: UNKNOWN, atMs: -Infinity, spentBytes: 0 };
      const { headroomBytes, room } = last.report;
      const isSpent = room === ROOM.writes && this.#spentBytes - last.spentBytes > ASK.part * headroomBytes;
      if (last.atMs === Infinity || (!isSpent && nowMs - last.atMs < ASK.everyMs)) continue;
      const asked = { report: last.report, atMs: Infinity, spentBytes: this.#spentBytes };
      this.#asked.set(id, asked);
      const note = (vitals: Vitals | null): void => {
        asked.atMs = nowMs;
        if (vitals !== null) asked.report = this.#reportFrom(vitals);
      };
      void vitalsOf(id).then(note);
    }
  }

  /** An earlier release drops all entries soon after its disk counts as full, so writes stop a segment before that. */
  #reportFrom({ isDiskLow, status }: Vitals): RoomReport {
    const { disk, segmentBytes } = this.#options;
    const headroomBytes = status.diskFreeBytes - (isDiskLow ? disk.neededBytes + segmentBytes : 0);
    const { deletes: dropsAt, writes } = disk.thresholds;
    let room: Room = status.diskFull || headroomBytes < 0 ? ROOM.deletes : ROOM.writes;
    // The member's reserve may be smaller than this node's, so a compaction is always tried.
    if (status.diskFull && status.diskFreeBytes < (writes + dropsAt) / 2) room = ROOM.upkeep;
    return { ...UNKNOWN, headroomBytes, room };
  }
}

/** Sorts reports from the most space to the least. */
function byRoom(a: RoomReport, b: RoomReport): number {
  return b.room - a.room || b.headroomBytes - a.headroomBytes || 0;
}
