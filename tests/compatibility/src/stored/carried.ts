import type { Contents } from "./contents.js";
import type { Imported } from "./imported.js";
import type { StreamsAndUsers } from "./streams-and-users.js";

/** The archive holds the data directory `n1/`, `saved.snap`, `export.jsonl` and `expected.json`. */
export const ARCHIVE = "stored.tar.gz";

/** The flags used both to write the fixture and to reopen it. Small segments keep the archive small. */
export const NODE_FLAGS = [
  "--wal-segment-bytes=64KiB",
  "--log-keep-entries=0",
  "--checkpoint-interval-ms=3600000",
];

/** A session write whose response the client never confirmed. The frames are hex-encoded. */
export interface UnconfirmedWrite {
  readonly path: string;
  readonly hello: string;
  readonly request: string;
  readonly answer: string;
}

/** The data read from a node. The last two fields are null for a release without streams and users. */
export interface Shown {
  readonly contents: Contents;
  readonly more: StreamsAndUsers | null;
  /** The result of `tryLogins`. */
  readonly logins: Readonly<Record<string, unknown>> | null;
}

/** The data that the release itself reported before it was killed. */
export interface Expected {
  readonly directory: Shown & {
    readonly clusterId: string | null;
    readonly serverId: string;
    readonly unconfirmed: { readonly inCheckpoint: UnconfirmedWrite; readonly inLog: UnconfirmedWrite };
  };
  readonly snapshot: Shown & {
    /** The output of `raftkv snapshot inspect --json`. */
    readonly inspection: Readonly<Record<string, unknown>>;
  };
  readonly imported: Imported;
}
