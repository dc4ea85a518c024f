import type { ReadableFile } from "./file-system.js";

export type OpenFile = Pick<ReadableFile, "read" | "close">;

/** An immutable file of the store. Its `name` is relative to the database's directory. */
export interface PinnedFile {
  readonly name: string;
  readonly bytes: number;
  /** A file is opened only for reading it, because a store may have more files than a process has descriptors. */
  open(): Promise<OpenFile>;
}

/**
 * The files of one moment. They are kept until `release`, although merges may replace them. Only this process
 * holds them, so a crash leaves nothing behind.
 */
export interface PinnedFiles {
  readonly files: readonly PinnedFile[];
  release(): Promise<void>;
}

export function fileInMemory(name: string, contents: Buffer): PinnedFile {
  return heldFile(name, contents.length, async (target, at) => void contents.copy(target, 0, at));
}

/** Describes a file that its owner keeps open. */
export function heldFile(name: string, bytes: number, read: OpenFile["read"]): PinnedFile {
  return { name, bytes, open: () => Promise.resolve({ read, close: () => Promise.resolve() }) };
}
