export interface Listed {
  /** The last part of the name. */
  readonly name: string;
  /** Null if the size is unknown. */
  readonly bytes: number | null;
}

/** The options of a listing. `after` and `before` are exclusive, and need not name existing objects. */
export interface Listing {
  readonly after?: string;
  readonly before?: string;
  /** In a directory, each size costs a further call. */
  readonly withSizes?: boolean;
}

/**
 * The storage of a backup: an S3 bucket or a directory. It stores objects under names such as `a/b/c`. A call settles
 * only once it holds no thread or socket, so a caller that awaits its calls bounds what a hanging location can occupy
 * (B5).
 *
 * Every call rejects with a `BackupError`: BACKUP_MISSING if the bucket or directory does not exist, BACKUP_DENIED,
 * BACKUP_FULL, or else BACKUP_UNAVAILABLE. A rejected `put` or `remove` may have taken effect.
 */
export interface Location {
  /** The address, for messages. It holds no secret. */
  readonly url: string;
  /** Whether a listing is in byte order, so that it can be resumed. */
  readonly isOrdered: boolean;
  /** Stores the object durably. No reader ever sees a part of it (B1). */
  put(name: string, bytes: Buffer): Promise<void>;
  /** Resolves to null if there is no such object. */
  get(name: string): Promise<Buffer | null>;
  /**
   * Lists the objects and folders directly in `folder`, where "" is the top. Each page has an event-loop turn of its
   * own, because a folder may hold millions (B16). A name may come twice.
   */
  pages(folder: string, listing?: Listing): AsyncIterable<readonly Listed[]>;
  /** Removes the objects that exist. */
  remove(names: readonly string[]): Promise<void>;
  /** Ends the calls that can be ended, and frees idle connections. */
  close(): void;
}

export function isWithin(name: string, { after = "", before }: Listing): boolean {
  return name > after && (before === undefined || name < before);
}

/** Returns the sorted names in a small folder. */
export async function namesIn(location: Location, folder: string, after = ""): Promise<string[]> {
  const names = new Set<string>();
  for await (const page of location.pages(folder, { after })) for (const { name } of page) names.add(name);
  return [...names].sort();
}
