import { processClock } from "./clock.js";
import type { LogClock } from "./clock.js";
import type { WalEventHandler } from "./events.js";
import { WalOptionError } from "./errors.js";
import type { FileSystem } from "./file-system.js";
import { nodeFileSystem } from "./node-file-system.js";

export interface LogWriterOptions {
  /** The log's directory, which is created if missing. */
  readonly dir: string;
  /** The preallocated size of a segment: a multiple of 4,096, from 4 KiB to 1 GiB. Default 64 MiB. */
  readonly segmentBytes?: number;
  /** The idle time before an empty batch marks the last write as complete (W3). From 1 to 60,000. Default 100. */
  readonly sealAfterMs?: number;
  /** Whether to cache recent entries in memory. Default true. Without the cache, the log is in "WAL-only mode". */
  readonly enableMemtable?: boolean;
  /** The size limit of each group's memtable. Default 64 MiB. */
  readonly memtableBytes?: number;
  readonly fileSystem?: FileSystem;
  /** The clock that measures `sealAfterMs`. Defaults to the real clock. */
  readonly clock?: LogClock;
  readonly onEvent?: WalEventHandler;
  /** Called after each segment is read during recovery, which can take a while for a long log. */
  readonly onProgress?: (segments: number, segmentsTotal: number) => void;
  /** Called with the time that it took to write and sync a batch. */
  readonly onSynced?: (tookMs: number) => void;
}

const MIB = 1024 * 1024;

/** Fills in the defaults. @throws {WalOptionError} if a value is out of range. */
export function checkOptions(options: LogWriterOptions): Required<LogWriterOptions> {
  const checked = {
    dir: options.dir,
    segmentBytes: options.segmentBytes ?? 64 * MIB,
    sealAfterMs: options.sealAfterMs ?? 100,
    enableMemtable: options.enableMemtable ?? true,
    memtableBytes: options.memtableBytes ?? 64 * MIB,
    fileSystem: options.fileSystem ?? nodeFileSystem,
    clock: options.clock ?? processClock,
    onEvent: options.onEvent ?? ((): void => {}),
    onProgress: options.onProgress ?? ((): void => {}),
    onSynced: options.onSynced ?? ((): void => {}),
  };
  within("segmentBytes", checked.segmentBytes, 4096, 1024 * MIB);
  if (checked.segmentBytes % 4096 !== 0) {
    throw new WalOptionError(`segmentBytes is ${checked.segmentBytes}, it must be a multiple of 4096`);
  }
  within("sealAfterMs", checked.sealAfterMs, 1, 60_000);
  within("memtableBytes", checked.memtableBytes, 0, Number.MAX_SAFE_INTEGER);
  return checked;
}

function within(name: string, value: number, min: number, max: number): void {
  if (Number.isSafeInteger(value) && value >= min && value <= max) return;
  throw new WalOptionError(`${name} is ${value}, it must be a whole number from ${min} to ${max}`);
}
