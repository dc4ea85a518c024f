import { performance } from "@raftkv/base/timers";
import type { Timings } from "../../base/timings.js";
import type { Group } from "../../group/group.js";
import type { Mark, Sample } from "./vitals.js";

const KEPT_SECONDS = 600;
const MARKS_MAX = 100;

export interface ActivitySource {
  readonly name: string;
  readonly timings: Pick<Timings, "read" | "write">;
  readonly reads: () => number;
  readonly group: () => Group | null;
  readonly isDiskFull: () => boolean;
}

/**
 * Records this node's last ten minutes for the console: a *sample* of the requests in each second, and a *mark* for
 * each event such as an election. It reads existing counters once a second, so requests pay nothing for it.
 */
export class Activity {
  readonly #source: ActivitySource;
  /** The samples are aligned with the wall clock's seconds, so that those of all members line up. */
  readonly #originMs = Date.now() - performance.now();
  readonly #samples: Sample[] = [];
  readonly #marks: Mark[] = [];
  #currentSecond: number;
  /** This and the next three fields hold what was seen at the last sample, so that changes can be detected. */
  #lastTotals: Omit<Sample, "second"> = { reads: 0, writeTimes: [], readTimes: [] };
  #lastLeaderTerm: number | null = null;
  #lastSnapshotCount = 0;
  #lastAlarms: readonly string[] = [];

  constructor(source: ActivitySource) {
    this.#source = source;
    this.#currentSecond = Math.floor(this.nowMs / 1000);
    this.#mark("start", `${source.name} started`);
  }

  /** The time by which samples and marks are dated. Unlike the wall clock, it never jumps. */
  get nowMs(): number {
    return this.#originMs + performance.now();
  }

  tick(monotonicMs: number): void {
    const second = Math.floor((this.#originMs + monotonicMs) / 1000);
    if (second <= this.#currentSecond) return;
    this.#sample();
    this.#noticeEvents();
    this.#currentSecond = second;
    for (const list of [this.#samples, this.#marks])
      while ((list[0]?.second ?? second) < second - KEPT_SECONDS) list.shift();
  }

  recent(seconds: number): { readonly samples: readonly Sample[]; readonly marks: readonly Mark[] } {
    // A node gets no ticks before its cluster has formed, or after it has failed.
    this.tick(performance.now());
    // A report that names a new leader must have the mark of its election too.
    this.#noticeEvents();
    const samples = this.#samples.filter(({ second }) => second >= this.#currentSecond - seconds);
    return { samples, marks: [...this.#marks] };
  }

  #sample(): void {
    const { reads, timings } = this.#source;
    const lastTotals = this.#lastTotals;
    const totals = { reads: reads(), writeTimes: timings.write.buckets, readTimes: timings.read.buckets };
    this.#lastTotals = totals;
    const sample = {
      second: this.#currentSecond,
      reads: totals.reads - lastTotals.reads,
      writeTimes: growth(lastTotals.writeTimes, totals.writeTimes),
      readTimes: growth(lastTotals.readTimes, totals.readTimes),
    };
    if (sample.reads + sample.writeTimes.length + sample.readTimes.length > 0) this.#samples.push(sample);
  }

  #noticeEvents(): void {
    const { isDiskFull, name } = this.#source;
    const group = this.#source.group();
    if (group === null) return;
    const { leader } = group;
    if (leader !== null && leader.term !== this.#lastLeaderTerm) {
      // The first leader that a follower hears from may have been elected long ago.
      if (this.#lastLeaderTerm !== null || group.leads)
        this.#mark("election", `${leader.name} was elected in term ${leader.term}`);
      this.#lastLeaderTerm = leader.term;
    }
    const snapshots = group.data?.snapshots.counts.received ?? 0;
    if (snapshots > this.#lastSnapshotCount) this.#mark("snapshot", `${name} installed a snapshot`);
    this.#lastSnapshotCount = snapshots;
    const alarms = [
      isDiskFull() && "ran out of disk space",
      group.healing?.isUnderWay === true && "found its store damaged",
      (group.data?.hashChecks.state.alarm ?? null) !== null && "found that replicas differ",
      group.time.alarm !== null && "found a wrong clock",
    ].filter((alarm) => alarm !== false);
    for (const alarm of alarms)
      if (!this.#lastAlarms.includes(alarm)) this.#mark("alarm", `${name} ${alarm}`);
    this.#lastAlarms = alarms;
  }

  #mark(kind: Mark["kind"], text: string): void {
    if (this.#marks.push({ second: this.#currentSecond, kind, text }) > MARKS_MAX) this.#marks.shift();
  }
}

/** Returns the increase of each histogram bucket, without trailing zeros. */
function growth(before: readonly number[], now: readonly number[]): number[] {
  const counts = now.map((count, at) => count - (before[at] ?? 0));
  return counts.slice(0, counts.findLastIndex((count) => count > 0) + 1);
}
