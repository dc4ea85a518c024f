import type { LeaseInfo, Route } from "@raftkv/protocol";
import type { Bytes } from "../base/bytes.js";
import type { KeyValue } from "./key-value.js";

/** The result of `client.put`. */
export interface PutResult<K extends Bytes = Bytes> {
  /** The store revision that the put created. */
  readonly revision: number;
  /** The previous entry, or null if the key was new. It is present only with the `previous` option. */
  readonly previous?: KeyValue<K> | null;
}

/** The result of a deletion. */
export interface DeleteResult<K extends Bytes = Bytes> {
  /** The store revision after the deletion. It is unchanged if nothing was deleted. */
  readonly revision: number;
  /** The number of keys that were deleted. */
  readonly deleted: number;
  /** The deleted entries. They are present only with the `previous` option. */
  readonly previous?: readonly KeyValue<K>[];
}

/** The result of `client.increment`. */
export interface IncrementResult {
  /** The value after the increment. */
  readonly value: number;
  /** The store revision that the increment created. */
  readonly revision: number;
}

/** The state of a lease in the cluster, with its attached keys. */
export interface LeaseStatus extends LeaseInfo {
  /** The attached keys. In a namespace, only those within it are listed. */
  readonly keys: readonly Uint8Array[];
}

/** The mapping from key ranges to Raft groups. */
export interface Catalog {
  /** The version to pass to `client.changeCatalog`. */
  readonly version: number;
  /** The ranges of keys, each with its group. */
  readonly routes: readonly Route[];
}
