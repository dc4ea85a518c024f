import { asBuffer, simulator, tunable } from "@raftkv/base";
import type { KeyRange } from "@raftkv/base";
import type { ScannedKey } from "../memory/scanned-key.js";
import type { Version } from "../record/version.js";
import type { StoreParts } from "../store-parts.js";
import { aliveAt } from "./history.js";
import { listChanges } from "./change-list.js";

/** A walk with fewer lookups than this gains too little from a list. */
const LONG_WALK = tunable(3, [1]);
/** Listing a larger value costs as much as looking it up. */
const VALUE_BYTES_MAX = 2_048;
/** The first list is read after long walks with this many lookups. The number doubles for each further list. */
const FIRST_LOOKUPS = tunable(24, [1]);
const LOOKUPS_MAX = 4_096;
/** A lookup takes as long as listing this many changes, or as skipping three times as many. */
const CHANGES_PER_LOOKUP = 6;
/** If a key changes at random, its next change lies within this many average distances 98 times in 100. */
const DISTANCES = 4;

export type PastSource = Pick<
  StoreParts,
  "database" | "emptyRevisions" | "history" | "memtables" | "position"
>;

/**
 * Finds the versions that the keys of a range had at a past revision. Walking back from a key's latest version takes
 * a dozen lookups if it has a thousand newer ones. But such keys change often, so the history just after the revision
 * has a change of most of them, which names the wanted version. That history is listed once walks have cost as much.
 */
export class PastVersions {
  readonly #source: PastSource;
  readonly #range: KeyRange;
  readonly #revision: number;
  /** For each key with a change in (#revision, #listedTo), the revision of its version before that, or 0 for none. */
  readonly #revisions = new Map<string, number>();
  #listedTo: number;
  #lookupsDue = FIRST_LOOKUPS;
  /** The long walks since the last list: their number, their lookups, and the distances to their keys' next changes. */
  #walks = { count: 0, lookups: 0, distances: 0 };

  constructor(source: PastSource, range: KeyRange, revision: number) {
    this.#source = source;
    this.#range = range;
    this.#revision = revision;
    this.#listedTo = revision + 1;
  }

  /** Whether the caller should await `list` before it goes on. */
  get isListDue(): boolean {
    return this.#walks.lookups >= this.#lookupsDue && this.#lookupsDue <= LOOKUPS_MAX;
  }

  /** Returns the version of a key that has changed since the revision, or null if the key did not exist then. */
  of(scanned: ScannedKey): Version | null {
    const { key, latest } = scanned;
    const { history } = this.#source;
    const listed = this.#revisions.get(latest.key);
    simulator?.mark("a past version is found through the key's next change", listed !== undefined);
    if (listed !== undefined) return listed === 0 ? null : history.change(latest.key, key, listed);
    let lookups = 0;
    let nextChange = 0;
    const version = aliveAt(this.#source, scanned, this.#revision, ({ modRevision }) => {
      lookups += 1;
      nextChange = modRevision;
    });
    if (
      lookups >= LONG_WALK &&
      (version === null || version.valueEnd - version.valueStart <= VALUE_BYTES_MAX)
    ) {
      this.#walks.count += 1;
      this.#walks.lookups += lookups;
      this.#walks.distances += nextChange - this.#revision;
    }
    return version;
  }

  /** Lists more of the history, unless the keys change so rarely that it would cost more than their walks. */
  async list(isForEntry: boolean): Promise<void> {
    const { count, distances } = this.#walks;
    const maxChanges = this.#lookupsDue * CHANGES_PER_LOOKUP;
    this.#walks = { count: 0, lookups: 0, distances: 0 };
    this.#lookupsDue *= 2;
    const distance = Math.ceil(distances / count);
    // The list ends a few average distances on, or after one revision if the keys change in each.
    const last = Math.min(this.#revision + 1 + DISTANCES * (distance - 1), this.#source.position.revision);
    if (distance > maxChanges || last < this.#listedTo) return;
    const limit = { maxChanges, maxBytes: 256 * maxChanges, isForScan: true, isForEntry, range: this.#range };
    const list = await listChanges({ ...this.#source, floor: this.#revision }, this.#listedTo, last, limit);
    for (const { key, previousRevision } of list.changes) {
      const name = asBuffer(key).toString("latin1");
      if (!this.#revisions.has(name)) this.#revisions.set(name, previousRevision);
    }
    this.#listedTo = list.nextRevision;
    // Lists do not pay if most changes are of other keys.
    if (list.skipped > DISTANCES * maxChanges) this.#lookupsDue = Infinity;
  }
}
