/** The parser of snapshot files, for a command that does not need to load the node. */
export { SnapshotFileParser } from "@raftkv/store/snapshot-file";
