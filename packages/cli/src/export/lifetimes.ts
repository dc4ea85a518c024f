import { rangeContains } from "@raftkv/base";
import type { KeyRange } from "@raftkv/base";
import type { Client, ExpiringKey, KeyValue } from "@raftkv/client";
import { expiringKeysAt } from "@raftkv/client/internal";
import { counted } from "@raftkv/base/command";
import { nameOf } from "./chunks.js";

/** As a revision to read at, 0 means the current one. */
const CURRENT = 0;
/** The remaining lifetime of a key that does not expire. */
const PERMANENT = 0;
/** The remaining lifetime of a key that is overdue, which must not be mistaken for `PERMANENT`. */
const OVERDUE_MS = 1;

/** The remaining milliseconds of the keys that expire, by their names in Latin-1. */
type Listing = ReadonlyMap<string, number>;

/** What `Lifetimes.read` has found, in the order in which it reads the first four. */
interface Readings {
  readonly revisionBefore: number;
  readonly firstListing: Listing;
  /** The revision to export. */
  readonly revision: number;
  readonly secondListing: Listing;
  /** The time from the start of the first listing to the end of the second. */
  readonly tookMs: number;
}

/**
 * The remaining lifetimes of the keys in an export. For a past revision, the leader reads them from the keys. For the
 * present, its index of expiring keys is cheaper, and is listed twice, before and after the export's revision is
 * chosen. The first listing covers the keys that expire before the second, and the second covers the keys written
 * since the first.
 */
export class Lifetimes {
  readonly revision: number;
  readonly #readings: Readings;

  private constructor(readings: Readings) {
    this.revision = readings.revision;
    this.#readings = readings;
  }

  /** @param asked the revision to export, or 0 for the current one. */
  static async read(
    client: Client,
    span: KeyRange,
    { asked, timeoutMs, warn }: { asked: number; timeoutMs: number; warn: (text: string) => void },
  ): Promise<Lifetimes> {
    if (asked !== CURRENT) {
      const pastKeys = expiringKeysAt(client, span, { revision: asked, timeoutMs });
      const past = await listingOf(pastKeys, span);
      warnOfOverdue(past, warn);
      // This listing is exact, so it stands for both.
      const listings = { firstListing: past, secondListing: past };
      return new Lifetimes({ revisionBefore: asked, revision: asked, ...listings, tookMs: 0 });
    }
    const revisionAt = async (revision: number): Promise<number> =>
      (await client.getRange(span, { limit: 1, keysOnly: true, revision, timeoutMs })).revision;
    const listIndex = (): Promise<Listing> => listingOf(client.expiringKeys({ timeoutMs }), span);
    const revisionBefore = await revisionAt(asked);
    const beganMs = performance.now();
    const firstListing = await listIndex();
    const revision = asked === CURRENT ? await revisionAt(CURRENT) : asked;
    const secondListing = revision === revisionBefore ? firstListing : await listIndex();
    const tookMs = performance.now() - beganMs;
    return new Lifetimes({ revisionBefore, firstListing, revision, secondListing, tookMs });
  }

  get isEmpty(): boolean {
    return this.#readings.firstListing.size === 0 && this.#readings.secondListing.size === 0;
  }

  /** Returns the key's remaining lifetime, or 0 if it does not expire. */
  remainingMs({
    key,
    lease,
    modRevision,
  }: Pick<KeyValue<Uint8Array>, "key" | "lease" | "modRevision">): number {
    if (this.isEmpty || lease !== 0) return PERMANENT;
    const { firstListing, revisionBefore, secondListing, tookMs } = this.#readings;
    const name = nameOf(key);
    const firstMs = firstListing.get(name) ?? PERMANENT;
    if (modRevision <= revisionBefore) return firstMs;
    // The key was written after the first listing began, so its lifetime comes from the second listing. If the key is
    // missing there, it is either permanent or has just expired. We assume that it expired if its old lifetime was no
    // longer than the time that the listings took.
    return secondListing.get(name) ?? (firstMs <= tookMs ? firstMs : PERMANENT);
  }
}

async function listingOf(keys: AsyncIterable<ExpiringKey>, span: KeyRange): Promise<Listing> {
  const listing = new Map<string, number>();
  for await (const { key, remainingMs } of keys)
    if (rangeContains(span, key)) listing.set(nameOf(key), Math.max(OVERDUE_MS, remainingMs));
  return listing;
}

function warnOfOverdue(listing: Listing, warn: (text: string) => void): void {
  const overdue = [...listing.values()].filter((remainingMs) => remainingMs === OVERDUE_MS).length;
  if (overdue > 0)
    warn(`the TTL of ${counted(overdue, "key")} has run out since: an import lets them expire at once`);
}
