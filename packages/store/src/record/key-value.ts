import type { Version } from "./version.js";

export interface KeyValue {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The revision of the first put since the key was last deleted. */
  readonly createRevision: number;
  /** The revision of the last put. */
  readonly modRevision: number;
  /** The number of puts since the key was created, starting at 1. */
  readonly version: number;
  /** The lease that the key is attached to, 0 for none. */
  readonly lease: number;
}

/** A put or a delete, as a watch sees it. */
export interface Change {
  readonly revision: number;
  /** The index of the change within its revision, starting at 0. */
  readonly sub: number;
  readonly kind: "put" | "delete";
  readonly key: Uint8Array;
  /** The value, or empty for a delete. It may be a view of a shared buffer, so copy it to modify or keep it. */
  readonly value: Uint8Array;
  /** `createRevision`, `version` and `lease` are 0 for a delete. */
  readonly createRevision: number;
  readonly version: number;
  readonly lease: number;
  /** The revision of the key's previous version, or 0 if the key did not exist. */
  readonly previousRevision: number;
}

/** An empty view of a record would keep that record in memory, and a revision may have 100,000 deletions. */
const NO_VALUE = Buffer.alloc(0);

/** Converts a version, whose value must be in memory, to a `Change`. */
export function changeOf(version: Version, key: Uint8Array): Change {
  const { modRevision, sub, createRevision, lease, source, valueStart, valueEnd } = version;
  // Use the version number to tell whether the key existed, because it is the same on all replicas. `previous` is not:
  // it may point to a deletion on one replica, and be 0 on another that has garbage-collected the deletion.
  const existed = version.version !== 1;
  return {
    revision: modRevision,
    sub,
    kind: version.version === 0 ? "delete" : "put",
    key,
    value: valueStart === valueEnd ? NO_VALUE : source.subarray(valueStart, valueEnd),
    createRevision,
    version: version.version,
    lease,
    previousRevision: existed ? version.previous : 0,
  };
}
