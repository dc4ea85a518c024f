import type { ServerId } from "raft-ts";
import { SPACE } from "../../base/space-level.js";
import type { SpaceLevel, SpaceReport } from "../../base/space-level.js";
import type { DiskSpace } from "../../data-dir/disk-space.js";
import type { Group } from "../../group/group.js";
import type { PeerTransport } from "../../peer/transport.js";
import type { Vitals } from "../vitals/vitals.js";

/** A member is polled every `everyMs`, and sooner once writes have taken the fraction `part` of its headroom. */
const POLL = { everyMs: 1_000, part: 1 / 16 };
/** Stands in for a report that is missing. It restricts no write, and NaN says that the store's size is unknown. */
export const UNLIMITED: SpaceReport = { level: SPACE.writes, headroomBytes: Infinity, storeBytes: NaN };

type DiskVitals = Pick<Vitals, "isDiskLow"> & {
  readonly status: Pick<Vitals["status"], "diskFreeBytes" | "diskFull">;
};

export interface PolledSpaceOptions {
  readonly disk: Pick<DiskSpace, "neededBytes" | "thresholds">;
  readonly peers: Pick<PeerTransport, "reaches" | "spaceReports">;
  readonly segmentBytes: number;
  /** Asks a member for its status. Resolves with null if it does not answer. */
  readonly vitalsOf: (member: ServerId) => Promise<DiskVitals | null>;
}

/** The latest poll of a member. `atMs` and `spentBytes` are as of its start. */
interface Poll {
  report: SpaceReport;
  isInFlight: boolean;
  readonly atMs: number;
  readonly spentBytes: number;
}

const NEVER_POLLED: Readonly<Poll> = { report: UNLIMITED, atMs: -Infinity, isInFlight: false, spentBytes: 0 };

/** Derives the `SpaceReport` of members of earlier releases, which send none, by polling their status (W14). */
export class PolledSpace {
  readonly #options: PolledSpaceOptions;
  readonly #polledMembers = new Map<ServerId, Poll>();
  /** The estimated disk space of all writes admitted so far. A poll notes it, to measure the writes since then. */
  #spentBytes = 0;

  constructor(options: PolledSpaceOptions) {
    this.#options = options;
  }

  get isEmpty(): boolean {
    return this.#polledMembers.size === 0;
  }

  reportOf(id: ServerId): SpaceReport {
    return this.#polledMembers.get(id)?.report ?? UNLIMITED;
  }

  spend(bytes: number): void {
    this.#spentBytes += bytes;
  }

  tick(nowMs: number, group: Pick<Group, "leads" | "status">): void {
    const { peers } = this.#options;
    const voters = group.leads ? group.status.configuration.voters : [];
    const olderMembers = voters.filter((id) => peers.reaches(id) && !peers.spaceReports.has(id));
    for (const id of this.#polledMembers.keys())
      if (!olderMembers.includes(id)) this.#polledMembers.delete(id);
    for (const id of olderMembers) {
      const lastPoll = this.#polledMembers.get(id) ?? NEVER_POLLED;
      if (this.#isPollDue(lastPoll, nowMs)) this.#poll(id, lastPoll, nowMs);
    }
  }

  #isPollDue({ atMs, isInFlight, report, spentBytes }: Poll, nowMs: number): boolean {
    if (isInFlight) return false;
    const spentSince = this.#spentBytes - spentBytes;
    const isSpent = report.level === SPACE.writes && spentSince > POLL.part * report.headroomBytes;
    return isSpent || nowMs - atMs >= POLL.everyMs;
  }

  #poll(id: ServerId, lastPoll: Poll, nowMs: number): void {
    const { vitalsOf } = this.#options;
    const poll: Poll = { ...lastPoll, atMs: nowMs, isInFlight: true, spentBytes: this.#spentBytes };
    this.#polledMembers.set(id, poll);
    const onVitals = (vitals: DiskVitals | null): void => {
      poll.isInFlight = false;
      if (vitals !== null) poll.report = this.#reportFrom(vitals);
    };
    void vitalsOf(id).then(onVitals);
  }

  /**
   * Derives a report from a member's free bytes. Its thresholds, the free bytes that each kind of write requires, are
   * unknown, so this node's stand in for them. They are subtracted only once the member says that its disk is low.
   *
   * An earlier release stops taking entries soon after its disk counts as full, so writes stop a segment before that.
   */
  #reportFrom({ isDiskLow, status }: DiskVitals): SpaceReport {
    const { disk, segmentBytes } = this.#options;
    const headroomBytes = status.diskFreeBytes - (isDiskLow ? disk.neededBytes + segmentBytes : 0);
    const { deletes: stopsTakingEntriesAt, writes } = disk.thresholds;
    let level: SpaceLevel = status.diskFull || headroomBytes < 0 ? SPACE.deletes : SPACE.writes;
    // Deletions stop halfway between "full" and the point at which the member stops taking entries. The level never
    // falls to `none`, because the member's reserve may be smaller than this node's, and a compaction may still fit.
    if (status.diskFull && status.diskFreeBytes < (writes + stopsTakingEntriesAt) / 2) level = SPACE.upkeep;
    return { ...UNLIMITED, headroomBytes, level };
  }
}
