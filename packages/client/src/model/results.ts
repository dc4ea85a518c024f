import type { LeaseInfo, Route } from "@raftkv/protocol";
import type { Bytes } from "../base/bytes.js";
import type { KeyValue } from "./key-value.js";

export interface PutResult<K extends Bytes = Bytes> {
  /** The store revision that the put created. */
  readonly revision: number;
  /** The previous entry, or null if the key was new. It is present only with the `previous` option. */
  readonly previous?: KeyValue<K> | null;
}

export interface DeleteResult<K extends Bytes = Bytes> {
  /** The store revision after the deletion. It is unchanged if nothing was deleted. */
  readonly revision: number;
  readonly deleted: number;
  /** The deleted entries. They are present only with the `previous` option. */
  readonly previous?: readonly KeyValue<K>[];
}

export interface IncrementResult {
  /** The value after the increment. */
  readonly value: number;
  readonly revision: number;
}

/** The state of a lease in the cluster, with its attached keys. */
export interface LeaseStatus extends LeaseInfo {
  readonly keys: readonly Uint8Array[];
}

/** The mapping from key ranges to Raft groups. */
export interface Catalog {
  readonly version: number;
  readonly routes: readonly Route[];
}
