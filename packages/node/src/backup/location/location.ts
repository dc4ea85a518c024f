/**
 * A place that stores objects under names such as `a/b/c`. A call settles only once it holds no thread or socket, so
 * a caller that awaits its calls bounds what a hanging location can occupy (B5).
 *
 * Every call rejects with a `BackupError`: BACKUP_MISSING if the bucket or directory does not exist, BACKUP_DENIED,
 * BACKUP_FULL, or else BACKUP_UNAVAILABLE. A rejected `put` or `remove` may have taken effect.
 */
export interface Location {
  /** The address, for messages. It holds no secret. */
  readonly url: string;
  /** Stores the object durably. No reader ever sees a part of it (B1). */
  put(name: string, bytes: Buffer): Promise<void>;
  /** Resolves to null if there is no such object. */
  get(name: string): Promise<Buffer | null>;
  /**
   * Lists the last name parts of the objects and folders directly in `folder`, in byte order. "" is the top folder.
   * @param after omits the names up to this one, which need not exist.
   */
  list(folder: string, after?: string): Promise<string[]>;
  /** Removes the objects that exist. */
  remove(names: readonly string[]): Promise<void>;
  /** Ends the calls that can be ended, and frees idle connections. */
  close(): void;
}
