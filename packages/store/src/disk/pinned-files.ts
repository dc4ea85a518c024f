/** An immutable file of the store. Its `name` is relative to the database's directory. */
export interface PinnedFile {
  readonly name: string;
  readonly bytes: number;
  /** Fills `target` with the bytes at `position`. */
  read(target: Buffer, position: number): Promise<void>;
}

/**
 * The files of one moment. They stay readable until `release`, although merges may replace them. Only this process
 * holds them, so a crash leaves nothing behind.
 */
export interface PinnedFiles {
  readonly files: readonly PinnedFile[];
  release(): Promise<void>;
}

export function fileInMemory(name: string, contents: Buffer): PinnedFile {
  const read = async (target: Buffer, position: number): Promise<void> =>
    void contents.copy(target, 0, position);
  return { name, bytes: contents.length, read };
}
