import type { Job } from "../loader/protocol.js";
import type { LoaderCommand } from "../loader/process.js";

export type SideName = "raftkv" | "etcd" | "grpc" | "before";

export interface StartOptions {
  /** An existing, empty directory for everything that the servers write. */
  readonly directory: string;
  readonly nodes: number;
  readonly signal: AbortSignal;
  /** History older than this is compacted. By default, each store does as it does without a setting. */
  readonly historySeconds?: number;
  /** Only etcd takes this, and sends ten heartbeats within it, as it does by default. */
  readonly electionTimeoutMs?: number;
  /** The directory for CPU profiles, or null for no profiling. Only raftkv supports profiling. */
  readonly profileDirectory: string | null;
}

/** A system that the benchmarks can load, such as raftkv or etcd. */
export interface Side {
  readonly name: SideName;
  /** The name shown in tables. */
  readonly title: string;
  /** Returns whether the side's loader supports the job. */
  can(job: Job): boolean;
  /** Returns what is missing on this machine and how to install it, or null if the side can run. */
  missing(): string | null;
  /** Runs once before any measurement. */
  prepare(): Promise<void>;
  version(): string;
  start(options: StartOptions): Promise<RunningSide>;
}

export interface ServerCounters {
  /** The number of syncs of each server since its start. */
  readonly fsyncs: readonly number[];
  /** The longest event-loop delay of any server since the previous reading, or null if the servers do not report it. */
  readonly lagMicros: number | null;
}

export interface RunningSide {
  /** The loader, connected in the way that is fastest for this side. */
  readonly loader: LoaderCommand;
  /** Returns each server's most recent process id, by name. */
  pids(): ReadonlyMap<string, number>;
  /** Returns null if the servers expose no counters. */
  counters(): Promise<ServerCounters | null>;
  /** @throws {Error} there is no leader. */
  leader(): Promise<string>;
  signal(name: string, signal: NodeJS.Signals): void;
  /** Restarts an exited server on its old data, and resolves once the new process exists. */
  restart(name: string): Promise<void>;
  /** Returns a loader that connects only to the named servers. */
  loaderOf(names: readonly string[]): LoaderCommand;
  /** Returns the address at which the server answers HTTP. */
  address(name: string): string;
  /** Returns whether this particular server can answer a linearizable read. */
  isServing(name: string): Promise<boolean>;
  stop(): Promise<void>;
}

/** A side cannot run on this machine, or failed to start. */
export class SideError extends Error {
  override readonly name = "SideError";
  readonly code = "SIDE_FAILED";
}
