import { syncDisks, writtenToDisks } from "./disks.js";
import { ownBytes, readProcessUse, residentBytes } from "./processes.js";
import type { ProcessUse } from "./processes.js";
import type { RunningSide, ServerCounters } from "../sides/side.js";

const MEMORY_EVERY_MS = 200;

/** The resources that one side's servers used during a measurement. */
export interface ServerUse {
  /** User and system time of all servers together. */
  readonly cpuSeconds: number;
  /** The largest VmRSS sampled in any server. */
  readonly peakResidentBytes: number;
  /** The part of that peak which is mapped files. Linux can reclaim it. */
  readonly mappedBytes: number;
  /** The bytes that the whole machine wrote to disk, including those flushed at the end. */
  readonly writtenBytes: number;
  /** The syncs that each server counted, or null if the servers have no such counter. */
  readonly fsyncs: readonly number[] | null;
  /** The longest event-loop delay of any server, or null if the servers do not report it. */
  readonly lagMicros: number | null;
}

/** Reads the servers' counters at the start and the end of a measurement, and samples their memory in between. */
export class ServerMeter {
  readonly #side: RunningSide;
  readonly #before: ReadonlyMap<string, ProcessUse | null>;
  readonly #writtenBefore = writtenToDisks();
  readonly #countersBefore: Promise<ServerCounters | null>;
  readonly #timer: NodeJS.Timeout;
  #peak = { peakResidentBytes: 0, mappedBytes: 0 };

  constructor(side: RunningSide) {
    this.#side = side;
    this.#before = this.#readUses();
    this.#countersBefore = side.counters();
    // `read` awaits this promise. Until then, a rejection must not count as unhandled.
    this.#countersBefore.catch(() => undefined);
    this.#timer = setInterval(() => this.#look(), MEMORY_EVERY_MS);
  }

  async read(): Promise<ServerUse> {
    clearInterval(this.#timer);
    this.#look();
    const after = this.#readUses();
    const countersBefore = await this.#countersBefore;
    // The counters are read first, because flushing the disks stalls the servers.
    const countersAfter = await this.#side.counters();
    // Without this flush, the unsynced bytes would be charged to the next measurement.
    await syncDisks();
    const writtenBytes = writtenToDisks() - this.#writtenBefore;
    let cpuSeconds = 0;
    for (const [name, use] of after) {
      cpuSeconds += (use?.cpuSeconds ?? 0) - (this.#before.get(name)?.cpuSeconds ?? 0);
    }
    return {
      cpuSeconds,
      writtenBytes,
      ...this.#peak,
      fsyncs:
        countersBefore === null || countersAfter === null
          ? null
          : countersAfter.fsyncs.map((count, index) => count - (countersBefore.fsyncs[index] ?? 0)),
      lagMicros: countersAfter?.lagMicros ?? null,
    };
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #look(): void {
    for (const pid of this.#side.pids().values()) {
      const bytes = residentBytes(pid);
      if (bytes > this.#peak.peakResidentBytes)
        this.#peak = { peakResidentBytes: bytes, mappedBytes: bytes - ownBytes(pid) };
    }
  }

  #readUses(): Map<string, ProcessUse | null> {
    return new Map([...this.#side.pids()].map(([name, pid]) => [name, readProcessUse(pid)]));
  }
}
