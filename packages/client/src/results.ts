import type { LeaseInfo, Route } from "@raftkv/protocol";
import type { Bytes } from "./bytes.js";
import type { KeyValue } from "./key-value.js";

export interface PutResult<K extends Bytes = Bytes> {
  /** The store's revision that the put made. */
  readonly revision: number;
  /** What was there before; absent unless it was asked for, null when there was nothing. */
  readonly previous?: KeyValue<K> | null;
}

export interface DeleteResult<K extends Bytes = Bytes> {
  /** The store's revision behind the deletion; when nothing was deleted, the one that stood. */
  readonly revision: number;
  /** How many keys were deleted. */
  readonly deleted: number;
  /** What was deleted; absent unless it was asked for. */
  readonly previous?: readonly KeyValue<K>[];
}

export interface IncrementResult {
  /** The sum. */
  readonly value: number;
  readonly revision: number;
}

/** A lease as the cluster sees it. */
export interface LeaseStatus extends LeaseInfo {
  readonly keys: readonly Uint8Array[];
}

/** Which group holds which range of keys. */
export interface Catalog {
  readonly version: number;
  readonly routes: readonly Route[];
}
