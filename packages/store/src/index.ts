export type { PlacedPut } from "./memory/change-memory.js";
export type { ChangeList } from "./read/change-list.js";
export { levelTableBlocks, verifyStoreFiles } from "./leveldb/level-files.js";
export {
  CheckpointFormatError,
  STAMPED_FORMAT as STORE_FORMAT,
  peekCheckpoint,
} from "./checkpoint/checkpoint-file.js";
export type { Checkpoint } from "./checkpoint/checkpoint-file.js";
export type { MetadataSlices } from "./checkpoint/metadata.js";
export { EVERY_KEY, hashMetadata, hashWhole } from "./read/contents-hash.js";
export type { HashedPart, KeysPart } from "./read/contents-hash.js";
export type { WhenDurable } from "./checkpoint/checkpointer.js";
export {
  CompactedError,
  FutureRevisionError,
  GroupAttachedError,
  InvalidFsmSyncModeError,
  InvariantViolation,
  StoreClosedError,
  StoreCorruptError,
  StoreError,
  StoreFailedError,
  StoreOpenError,
  invariant,
} from "./bytes/errors.js";
export * from "./disk/file-system-space.js";
export type { KeyRange } from "@raftkv/base";
export type { Change, KeyValue } from "./record/key-value.js";
export { isUnreadable, levelFailure } from "./disk/level/level-failure.js";
export type { LeaseSpan } from "./read/lease-marks.js";
export type { MutationBatch } from "./mutation-batch.js";
export type { StoreOptions } from "./options.js";
export type { RangeList, RangeQuery, RangeResult } from "./read/range.js";
export type { Applied, HeldHistory, HeldRevision, StateHash } from "./readable-store.js";
export type { StoreSizes } from "./disk/sizes.js";
export { EtcdTrailer } from "./snapshot/etcd-trailer.js";
export { SnapshotDamagedError } from "./snapshot/snapshot-chunk.js";
export { SnapshotFileError, SnapshotFileParser, encodeAbout } from "./snapshot/snapshot-file.js";
export type { SnapshotAbout } from "./snapshot/snapshot-file.js";
export * from "./snapshot/snapshot-inspect.js";
export * from "./snapshot/snapshot-install.js";
export type { SnapshotReader } from "./snapshot/snapshot-reader.js";
export * from "./snapshot/snapshot-writer.js";
export { collectState } from "./checkpoint/metadata.js";
export { Store } from "./store.js";
export type { AttachedGroup } from "./attached-group.js";
export type { Past } from "./read/past.js";
export type { Stamp } from "./record/stamp.js";
export type { Version } from "./record/version.js";
export * from "./sync-mode.js";
export { isCopyChunk } from "./copy/copy-chunk.js";
export type { CopyReader } from "./copy/copy-reader.js";
export { CopyWriter } from "./copy/copy-writer.js";
export { verifyIfMarked } from "./copy/verify-copy.js";
export { hasPassed } from "./disk/file-system.js";
