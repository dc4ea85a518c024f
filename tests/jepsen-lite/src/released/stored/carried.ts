import { join } from "node:path";
import { CARRIED } from "../build.js";
import type { Contents } from "./contents.js";

/** Holds `n1/`, the data directory; `saved.snap`; and `expected.json`. */
export const ARCHIVE = join(CARRIED, "stored.tar.gz");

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

/** What the released build said of its own data, before it was killed. */
export interface Expected {
  readonly directory: {
    readonly clusterId: string | null;
    readonly serverId: string;
    readonly contents: Contents;
    readonly unconfirmed: { readonly inCheckpoint: UnconfirmedWrite; readonly inLog: UnconfirmedWrite };
  };
  readonly snapshot: {
    /** What `raftkv snapshot inspect --json` printed. */
    readonly inspection: Readonly<Record<string, unknown>>;
    readonly contents: Contents;
  };
}
