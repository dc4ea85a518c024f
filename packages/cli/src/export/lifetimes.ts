import type { Client, ExpiringKey, KeyValue } from "@raftkv/client";
import { expiringKeysAt } from "@raftkv/client/internal";
import { counted } from "../input/numbers.js";
import { isIn, unlessTooOld } from "./chunks.js";
import type { Span } from "./chunks.js";

/** The remaining milliseconds by key. A key that is overdue has 1, because 0 means that a key does not expire. */
type Remaining = ReadonlyMap<string, number>;

/**
 * The remaining lifetimes of the keys in an export. For a past revision, the leader reads them from the keys. For the
 * present, its index of expiring keys is cheaper, and is listed twice, before and after the export's revision is
 * chosen. The first listing covers the keys that expire before the second, and the second covers the keys written
 * since the first.
 */
export class Lifetimes {
  readonly revision: number;
  readonly #firstListing: Remaining;
  readonly #secondListing: Remaining;
  /** The store's revision before the first listing. */
  readonly #revisionBefore: number;
  readonly #tookMs: number;

  private constructor(
    revisions: readonly [number, number],
    lists: readonly [Remaining, Remaining],
    tookMs: number,
  ) {
    [this.#revisionBefore, this.revision] = revisions;
    [this.#firstListing, this.#secondListing] = lists;
    this.#tookMs = tookMs;
  }

  /** @param asked the revision to export, or 0 for the current one. */
  static async read(
    client: Client,
    span: Span,
    { asked, timeoutMs, warn }: { asked: number; timeoutMs: number; warn: (text: string) => void },
  ): Promise<Lifetimes> {
    const revisionAt = async (revision: number): Promise<number> =>
      (await client.getRange(span, { limit: 1, keysOnly: true, revision, timeoutMs })).revision;
    const list = async (
      keys: AsyncIterable<ExpiringKey> = client.expiringKeys({ timeoutMs }),
    ): Promise<Remaining> => {
      const listing = new Map<string, number>();
      for await (const { key, remainingMs } of keys)
        if (isIn(span, key)) listing.set(nameOf(key), Math.max(1, remainingMs));
      return listing;
    };
    if (asked !== 0) {
      const past = await unlessTooOld(
        list(expiringKeysAt(client, span, { revision: asked, timeoutMs })),
        null,
      );
      if (past === null)
        warn(
          "the leader is older than 0.4.0: a key that has been deleted or changed since is exported without its TTL",
        );
      else {
        const expired = [...past.values()].filter((remainingMs) => remainingMs === 1).length;
        if (expired > 0)
          warn(`the TTL of ${counted(expired, "key")} has run out since: an import lets them expire at once`);
        return new Lifetimes([asked, asked], [past, past], 0);
      }
    }
    const revisionBefore = await revisionAt(asked);
    const beganMs = performance.now();
    const before = await unlessTooOld(list(), new Map());
    const revision = asked === 0 ? await revisionAt(0) : asked;
    const after = revision === revisionBefore ? before : await unlessTooOld(list(), new Map());
    return new Lifetimes([revisionBefore, revision], [before, after], performance.now() - beganMs);
  }

  get isEmpty(): boolean {
    return this.#firstListing.size === 0 && this.#secondListing.size === 0;
  }

  /** Returns the key's remaining lifetime, or 0 if it does not expire. */
  remainingMs({
    key,
    lease,
    modRevision,
  }: Pick<KeyValue<Uint8Array>, "key" | "lease" | "modRevision">): number {
    if (this.isEmpty || lease !== 0) return 0;
    const name = nameOf(key);
    const before = this.#firstListing.get(name) ?? 0;
    if (modRevision <= this.#revisionBefore) return before;
    // The key was written after the first listing began, so its lifetime comes from the second listing. If the key is
    // missing there, it is either permanent or has just expired. We assume that it expired if its old lifetime
    // (`before`) was no longer than the time that the listings took.
    return this.#secondListing.get(name) ?? (before <= this.#tookMs ? before : 0);
  }
}

function nameOf(key: Uint8Array): string {
  return Buffer.from(key).toString("latin1");
}
