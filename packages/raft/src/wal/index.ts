export { DurabilityNotifier } from "./durability-notifier.js";
export {
  LogCompactedError,
  LogCorruptError,
  LogRangeError,
  MemtableDisabledError,
  WalClosedError,
  WalCorruptError,
  WalEpochError,
  WalFormatError,
  WalLockedError,
  WalOptionError,
  WalPoisonedError,
} from "./errors.js";
export type { WalEvent } from "./events.js";
export type { Completion, DirectoryLock, FileAccess, FileSystem, LogFile } from "./file-system.js";
export { nodeFileSystem } from "./node-file-system.js";
export { inspectLog } from "./inspect.js";
export type { InspectedRecord, Inspection } from "./inspect.js";
export type { LogWriterOptions } from "./options.js";
export type { RecoveredShapes } from "./shapes.js";
export type { LogBatch } from "./types.js";
export { LogWriter } from "./writer.js";
