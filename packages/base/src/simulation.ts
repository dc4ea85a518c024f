// What the product tells the whole-node simulator, which replaces this module (docs/internals/simulator.md).

/** The steps of a node that the simulator can make slow. */
export type SlowStep = "reading entries" | "applying a change" | "reporting results" | "collecting garbage";

/** A node's positions in its log. */
export interface LogPositions {
  /** The log begins after this index. */
  readonly compacted: number;
  /** The applier has reported the results up to this index. */
  readonly applied: number;
  readonly committed: number;
  readonly synced: number;
  readonly last: number;
  /** A leader has announced, or is sending, snapshots of these indexes. */
  readonly sending: readonly number[];
  /** Null on a witness, and while the store is damaged or a snapshot is about to replace it. */
  readonly store: {
    readonly checkpointed: number;
    /** The store has the entries up to this index. It is ahead of `applied` in the middle of a batch. */
    readonly stored: number;
  } | null;
}

/** Checks the relations among a node's positions. */
export interface PositionChecks {
  /** The node has begun to ship its log to the backup. `shipped` is null until it has found a place to begin. */
  shipsWith(shipper: { readonly shipped: number | null }): void;
  /** The node's group has finished a turn. */
  turned(positions: LogPositions): void;
}

/** A *run* is one process of a server. A connection is known by the object that holds its hello. */
export interface RunHello {
  readonly serverId: string;
  readonly runId?: string;
}

/** Checks that only one run of each server takes part in Raft (R41). */
export interface RunChecks {
  started(serverId: string, isCopy: boolean): void;
  copyChanged(isCopy: boolean): void;
  sent(): void;
  /** `dialled` has the run at the other end of this node's control lane to the sender's member, if that is up. */
  heard(hello: RunHello, dialled: { state: string; incarnation?: RunHello } | undefined): void;
}

/** Compares each replica with the reference model. The arguments' types belong to packages above this one. */
export interface LedgerProbe {
  /** A state machine is about to attach `group` to its store. */
  opened(replica: { past: object; state: object; store: object }, group: object): void;
  changed(batch: object, put: object, isPut: boolean, lease: number, versionBefore: number): void;
  applied(
    application: Record<"store" | "state" | "batch" | "entry" | "command" | "denial" | "result", unknown>,
  ): void;
}

export interface Simulator {
  /** Counts a visit to a rare branch, unless `isReached` is false. A long run fails if no seed makes one. */
  mark(name: string, isReached?: boolean): void;
  /** Returns a wait if this step is to be slow. `count` is the number of entries that it has dealt with. */
  lag(step: SlowStep, count?: number): Promise<void> | undefined;
  readonly positions: PositionChecks;
  readonly runs: RunChecks;
  ledger?: LedgerProbe;
}

/**
 * Undefined outside a simulation. Use it only as `simulator?.…`, because the shipped bundles drop calls of that form
 * together with their arguments.
 */
export const simulator = undefined as Simulator | undefined;

/**
 * Returns `real`, the value of a module's constant or of a field in one. Half of the simulator's seeds take one of the
 * `small` values instead, so that a short run gets past the limit. Nothing may be derived from such a constant while
 * its module loads. A test can choose the value of one that has a `name`.
 * @__NO_SIDE_EFFECTS__
 */
export function tunable(real: number, _small: readonly number[], _name?: TunableName): number {
  return real;
}

export type TunableName =
  | "LevelDB's write buffer"
  | "LevelDB's logs before a reopening"
  | "LevelDB's small tables before a merge"
  | "the store's memtable"
  | "collected changes per turn"
  | "the log's default tail"
  | "expired keys per entry"
  | "trimmed chunks per entry"
  | "a watch's changes per read"
  | "a snapshot's chunk"
  | "a snapshot's default bandwidth"
  | "a snapshot's first form"
  | "a backup's object"
  | "log between a backup's snapshots";
