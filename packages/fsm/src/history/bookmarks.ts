/** This many searches can be paused at once. The one that has paused longest is forgotten first. */
const BOOKMARKS_MAX = 256;
/** No author's name is this long, so longer ones need not be told apart. */
const AUTHOR_CHARACTERS_MAX = 4_096;

/** The bookmarks of one query, by key. */
export interface QueryBookmarks<Walk> {
  /** Returns a copy, because two requests may continue the same walk. */
  get(key: string): Walk | undefined;
  /** Null means that the key is finished. */
  set(key: string, walk: Walk | null): void;
}

/**
 * Remembers how far a search has walked back through a key with more versions than one page may visit (C5). The page
 * names that same key as `next`, so clients need no cursor of their own. A bookmark only saves work: a member without
 * it begins the key again, and nothing of a key is reported before its walk has ended.
 */
export class Bookmarks<Walk extends object> {
  readonly #walks = new Map<string, Walk>();

  /** @param query everything but `by` that decides what the walk finds. */
  of(by: string | null, query: readonly unknown[]): QueryBookmarks<Walk> {
    const walks = this.#walks;
    const prefix = JSON.stringify([by?.slice(0, AUTHOR_CHARACTERS_MAX) ?? null, query]);
    return {
      get(key) {
        const walk = walks.size === 0 ? undefined : walks.get(prefix + key);
        return walk && { ...walk };
      },
      set(key, walk) {
        if (walks.size > 0) walks.delete(prefix + key);
        if (walk !== null) walks.set(prefix + key, walk);
        if (walks.size > BOOKMARKS_MAX) walks.delete(walks.keys().next().value as string);
      },
    };
  }
}
