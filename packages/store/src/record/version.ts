import { InvariantViolation } from "../bytes/errors.js";

/** One version of a key, created by a put or a delete. Its value is the range [valueStart, valueEnd) of `source`. */
export interface Version {
  /** The key's bytes as a latin1 string, so that it can be used as a `Map` key. */
  readonly key: string;
  readonly modRevision: number;
  /** The index of the change within its revision, starting at 0. */
  readonly sub: number;
  /** 0 for a deletion. */
  readonly createRevision: number;
  /** The number of puts since the key was created, starting at 1. It is 0 for a deletion. */
  readonly version: number;
  /** The lease that the key is attached to. It is 0 for no lease and for a deletion. */
  readonly lease: number;
  /** The revision of the key's previous version, which may be a deletion, or 0 if there is none. */
  readonly previous: number;
  readonly rank: number;
  /** Shortcuts to older versions, as (rank, revision) pairs, newest first. See `Predecessor`. */
  readonly roots: readonly number[];
  /**
   * Pairs of (checkpoint revision, the key's revision at that checkpoint), which a rollback uses to restore the key.
   * The pairs differ between replicas, because each replica writes its own checkpoints.
   */
  readonly bases: readonly number[];
  readonly source: Buffer;
  /** The offset of the stamp in `source`. It is -1 if there is none, or if the version was not read from its change. */
  readonly stampFrom: number;
  /** -1 if the value was not loaded and must be read from the history. */
  readonly valueStart: number;
  readonly valueEnd: number;
  /** The length of a value that was not loaded. It is 0 or absent if that is not known. */
  readonly omittedBytes?: number;
}

/** A shared empty list of roots or bases, which saves two allocations for most versions. */
export const NONE: readonly number[] = Object.freeze([]);

/** The checkpoints that a crash could roll back to (S2). */
export interface CheckpointMarks {
  /** The revision of the last durable checkpoint. */
  readonly recorded: number;
  /** The revision of a checkpoint that was sampled but is not durable yet, if any. */
  readonly pending: number | null;
}

export function isDeletion(version: Version): boolean {
  return version.version === 0;
}

/** Returns the revision that the key had at a checkpoint, or 0. `version` must be newer than the checkpoint. */
export function baseAt(version: Version, checkpointRevision: number): number {
  if (version.previous <= checkpointRevision) return version.previous;
  for (let i = 0; i < version.bases.length; i += 2) {
    if (version.bases[i] === checkpointRevision) return version.bases[i + 1] ?? 0;
  }
  throw new InvariantViolation(
    `a version of revision ${version.modRevision} has no base at ${checkpointRevision}`,
  );
}
