import type { HardState, Message } from "../../dist/core/index.js";
import type { EntryLog, SimBase, SimEntry } from "./entry.js";

/** One atomic batch for the log (W3). */
export interface LogWrite {
  /** The core's sequence number for this write, or 0 for a compaction, which the shell initiates. */
  readonly writeSeq: number;
  readonly hardState: HardState | null;
  /** A new base. `installed` discards the whole log, and `compacted` discards only the entries it covers. */
  readonly base: (SimBase & { readonly kind: "installed" | "compacted" }) | null;
  /** Consecutive entries that replace the log from the first entry's index onwards. */
  readonly entries: readonly SimEntry[];
  /** Messages that may be sent once this write and all earlier ones are durable (R1). */
  readonly thenSend: readonly Message[];
}

/** The state that a process recovers when it opens its log. */
export interface Recovered {
  readonly hardState: HardState;
  readonly entries: EntryLog;
}

/** A server's log together with its disk. */
export interface DurableLog {
  /** The state that survives any power loss, and that an acknowledgement may therefore promise. */
  readonly durable: Recovered;
  /** The factor by which the disk is currently slowed down. */
  slowness: number;
  /** Whether the next power loss could lose any data (W11). */
  readonly hasUnsynced: boolean;
  /**
   * Queues a write. Writes reach the disk in order, and `completed` is called with the writes covered by each fsync. A
   * failed write is never retried (W1). Instead `failed` is called, and no further callbacks follow.
   */
  append(write: LogWrite): void;
  /** Recovers the log, makes the recovered state durable (W11), and calls `opened`. On an error it calls `failed`. */
  open(callbacks: LogCallbacks): void;
  /** Simulates a crash of the process or the machine. No more callbacks of the current opening are called. */
  crash(kind: "kill" | "powerLoss"): void;
}

export interface LogCallbacks {
  readonly opened: (recovered: Recovered) => void;
  readonly completed: (writes: readonly LogWrite[]) => void;
  /** The server must crash in the given way and then restart. */
  readonly failed: (end: "kill" | "powerLoss") => void;
}
