import { asBuffer, simulator, tunable } from "@raftkv/base";
import type { KeyRange } from "@raftkv/base";
import type { StoreParts } from "../store-parts.js";
import { listChanges } from "./change-list.js";

/** This many counts are kept, and none for a range whose start and end exceed `BOUNDS_BYTES_MAX`. */
const COUNTS_MAX = 1_024;
const BOUNDS_BYTES_MAX = 2_048;
/** Fewer keys than this are counted again sooner than corrected. */
const KEYS_MIN = tunable(512, [1]);
/** A correction gives up beyond one change for this many keys, as a change costs more than counting a key. */
const KEYS_PER_CHANGE = tunable(16, [1 / 64]);
/** The bytes are limited too, because large values of other keys have to be read and verified. */
const LIST = { maxChanges: tunable(4_096, [4]), bytesPerChange: 128 };

interface KeptCount {
  readonly start: string;
  readonly end: string | null;
  readonly revision: number;
  readonly count: number;
}

/**
 * Remembers how many keys some ranges had, and corrects such a count by the changes since (S25). etcd's API returns a
 * count with every page, and Kubernetes relies on it, so visiting every key would make a list quadratic.
 */
export class KeyCounts {
  readonly #parts: StoreParts;
  /** The count that was kept last comes last. */
  readonly #kept = new Map<string, KeptCount>();

  constructor(parts: StoreParts) {
    this.#parts = parts;
  }

  /** Returns the count of just this range at just this revision, if it is kept. */
  known(range: KeyRange, revision: number): number | null {
    return this.#kept.get(nameOf({ ...boundsOf(range), revision }))?.count ?? null;
  }

  keep(range: KeyRange, revision: number, count: number): void {
    if (range.start.length + (range.end?.length ?? 0) > BOUNDS_BYTES_MAX) return;
    const kept = { ...boundsOf(range), revision, count };
    this.#kept.delete(nameOf(kept));
    this.#kept.set(nameOf(kept), kept);
    const [oldest = ""] = this.#kept.keys();
    if (this.#kept.size > COUNTS_MAX) this.#kept.delete(oldest);
  }

  /** Counts at a pinned revision. `walk` counts the keys that no kept count covers, and gives null if cancelled. */
  async count<Result extends { readonly count: number | null }>(
    range: KeyRange,
    revision: number,
    walk: (range: KeyRange) => Promise<Result>,
  ): Promise<Result> {
    const kept = this.#largestTailOf(range, revision);
    const start = Buffer.from(kept?.start ?? "", "latin1");
    const tail = kept === null ? null : await this.#corrected(kept, { start, end: range.end }, revision);
    simulator?.mark("a kept count is corrected by changes", tail !== null && tail !== kept?.count);
    const head = await walk(tail === null ? range : { start: range.start, end: start });
    if (head.count === null) return head;
    const count = head.count + (tail ?? 0);
    // A range that is counted often must not crowd out the others.
    if (kept !== null && head.count === 0 && kept.revision < revision) this.#kept.delete(nameOf(kept));
    if (count >= KEYS_MIN) this.keep(range, revision, count);
    return { ...head, count };
  }

  /** Finds the kept count that ends where the range ends, starts first within it, and is worth correcting. */
  #largestTailOf(range: KeyRange, revision: number): KeptCount | null {
    const { start, end } = boundsOf(range);
    const oldest = Math.min(revision, this.#parts.position.floor);
    let best: KeptCount | null = null;
    for (const kept of this.#kept.values()) {
      if (kept.end !== end || kept.start < start || (best !== null && best.start < kept.start)) continue;
      if (kept.revision >= oldest && Math.abs(revision - kept.revision) * KEYS_PER_CHANGE <= kept.count)
        best = kept;
    }
    return best;
  }

  /** Returns the count at `revision`, which may lie before or after the kept one, or null if too much has changed. */
  #corrected(kept: KeptCount, range: KeyRange, revision: number): Promise<number | null> {
    const [floor, last] = [Math.min(kept.revision, revision), Math.max(kept.revision, revision)];
    const source = { ...this.#parts, floor };
    return source.pins.during(floor, async () => {
      let added = 0;
      const maxChanges = Math.min(LIST.maxChanges, kept.count / KEYS_PER_CHANGE);
      const maxBytes = maxChanges * LIST.bytesPerChange;
      // A list also ends where its source does, which takes one more.
      let listsLeft = 1 + Math.ceil(kept.count / KEYS_PER_CHANGE / LIST.maxChanges);
      for (let from = floor + 1; from <= last;) {
        if (listsLeft-- === 0) return null;
        const list = await listChanges(source, from, last, { maxChanges, maxBytes, range, isForScan: true });
        if (list.nextRevision === from) return null;
        // A key's first version creates it, and the version of a deletion is 0.
        for (const { version } of list.changes) added += version === 1 ? 1 : version === 0 ? -1 : 0;
        from = list.nextRevision;
      }
      return kept.count + (revision === last ? added : -added);
    });
  }
}

/** Latin-1 strings sort in the order of their bytes. */
function boundsOf({ start, end }: KeyRange): Pick<KeptCount, "start" | "end"> {
  return { start: asBuffer(start).toString("latin1"), end: end && asBuffer(end).toString("latin1") };
}

function nameOf({ start, end, revision }: Omit<KeptCount, "count">): string {
  return `${revision} ${start.length} ${end?.length} ${start}${end}`;
}
