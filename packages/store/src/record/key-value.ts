import type { RecordHeader } from "./record.js";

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

export function changeOf(header: RecordHeader, key: Uint8Array, value: Uint8Array): Change {
  const { modRevision: revision, sub, createRevision, version, lease } = header;
  // Use the version number to tell whether the key existed, because it is the same on all replicas. `previous` is not:
  // it may point to a deletion on one replica, and be 0 on another that has garbage-collected the deletion.
  const previousRevision = version === 1 ? 0 : header.previous;
  const kind = version === 0 ? "delete" : "put";
  return { revision, sub, kind, key, value, createRevision, version, lease, previousRevision };
}
