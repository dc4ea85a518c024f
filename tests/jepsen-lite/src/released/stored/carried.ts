import type { Contents } from "./contents.js";
import type { Imported } from "./imported.js";
import type { StreamsAndUsers } from "./streams-and-users.js";

/** It holds `n1/`, the data directory, and `saved.snap`, `export.jsonl` and `expected.json`. */
export const ARCHIVE = "stored.tar.gz";

/** The node wrote with these flags, and is started with them again. Small segments keep the archive small. */
export const NODE_FLAGS = [
  "--wal-segment-bytes=64KiB",
  "--log-keep-entries=0",
  "--checkpoint-interval-ms=3600000",
];

/** A write of a session whose client never confirmed the answer. Frames are hex digits. */
export interface UnconfirmedWrite {
  readonly path: string;
  readonly hello: string;
  readonly request: string;
  readonly answer: string;
}

/** A node showed these contents. The last two fields are null for a release without streams and users. */
export interface Shown {
  readonly contents: Contents;
  readonly more: StreamsAndUsers | null;
  /** See `tryLogins`. */
  readonly logins: Readonly<Record<string, unknown>> | null;
}

/** A release said this of its own data, before it was killed. */
export interface Expected {
  readonly directory: Shown & {
    readonly clusterId: string | null;
    readonly serverId: string;
    readonly unconfirmed: { readonly inCheckpoint: UnconfirmedWrite; readonly inLog: UnconfirmedWrite };
  };
  readonly snapshot: Shown & {
    /** What `raftkv snapshot inspect --json` printed. */
    readonly inspection: Readonly<Record<string, unknown>>;
  };
  readonly imported: Imported;
}
