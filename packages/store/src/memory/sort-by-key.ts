import { endianness } from "node:os";
import { compareKeys } from "../tables/key-order.js";

/** The location of a key, which is bytes[keyFrom, headerFrom). */
export interface KeyRef {
  readonly bytes: Buffer;
  readonly keyFrom: number;
  readonly headerFrom: number;
}

/** Stores the location of the key with this id in `ref`. */
export type Locate<Ref extends KeyRef> = (id: number, ref: Ref) => void;

/**
 * Keys are sorted as 64-bit integers. Each integer holds five bytes of a key, padded with zeros. Next comes the number
 * of bytes left in the key (capped at six), so that "ab" sorts before "ab\0". The lowest bits identify the key.
 */
const WINDOW_BYTES = 5;
const LENGTH_MAX = WINDOW_BYTES + 1;
const INDEX_BITS = 21;
const LENGTH_BITS = 3;
const INDEX_MASK = 2 ** INDEX_BITS - 1;
const INSERTION_SORT_BELOW = 24;
/** The positions of a 64-bit integer's lower and upper half, when it is viewed as two 32-bit words. */
const LOWER = endianness() === "LE" ? 0 : 1;
const UPPER = 1 - LOWER;

/** The ids in [from, to), whose keys share their first `shared` bytes. */
interface Part {
  readonly from: number;
  readonly to: number;
  readonly shared: number;
}

/**
 * Sorts up to 2^21 ids by their keys, which must be distinct. Each pass skips the keys' common prefix, packs the next
 * five bytes of every key into an integer, and lets V8 sort the integers natively. Keys that tie get another pass. Most
 * keys are read only once, whereas a comparison sort would read each about a dozen times.
 */
export function sortByKey<Ref extends KeyRef>(
  ids: Uint32Array,
  locate: Locate<Ref>,
  refs: readonly [Ref, Ref],
): void {
  const pendingParts: Part[] = [{ from: 0, to: ids.length, shared: 0 }];
  for (let part = pendingParts.pop(); part !== undefined; part = pendingParts.pop()) {
    if (part.to - part.from < INSERTION_SORT_BELOW) insertionSort(ids, part, locate, refs);
    else sortPart(ids, part, locate, refs, pendingParts);
  }
}

function sortPart<Ref extends KeyRef>(
  ids: Uint32Array,
  part: Part,
  locate: Locate<Ref>,
  refs: readonly [Ref, Ref],
  pendingParts: Part[],
): void {
  const { from, to } = part;
  const unsorted = ids.slice(from, to);
  const shared = sharedBytes(unsorted, part.shared, locate, refs);
  const [ref] = refs;
  const sortKeys = new BigUint64Array(unsorted.length);
  const words = new Uint32Array(sortKeys.buffer);
  for (let i = 0; i < unsorted.length; i++) {
    locate(unsorted[i] ?? 0, ref);
    const { bytes, headerFrom: end } = ref;
    const at = ref.keyFrom + shared;
    const byteAt = (k: number): number => (at + k < end ? (bytes[at + k] ?? 0) : 0);
    const length = Math.min(end - at, LENGTH_MAX);
    words[2 * i + UPPER] = (byteAt(0) << 24) | (byteAt(1) << 16) | (byteAt(2) << 8) | byteAt(3);
    words[2 * i + LOWER] = (byteAt(4) << (INDEX_BITS + LENGTH_BITS)) | (length << INDEX_BITS) | i;
  }
  sortKeys.sort();
  // Write the ids back in order. Neighbours whose integers differ only in the index bits tie, and form a new part.
  let tieFrom = 0;
  for (let i = 0; i < unsorted.length; i++) {
    const lower = words[2 * i + LOWER] ?? 0;
    ids[from + i] = unsorted[lower & INDEX_MASK] ?? 0;
    const endsTie =
      i + 1 === unsorted.length ||
      words[2 * i + UPPER] !== words[2 * i + 2 + UPPER] ||
      lower >>> INDEX_BITS !== (words[2 * i + 2 + LOWER] ?? 0) >>> INDEX_BITS;
    if (!endsTie) continue;
    if (i > tieFrom)
      pendingParts.push({ from: from + tieFrom, to: from + i + 1, shared: shared + WINDOW_BYTES });
    tieFrom = i + 1;
  }
}

/** Returns the length of the keys' common prefix, which is at least `knownBytes`. */
function sharedBytes<Ref extends KeyRef>(
  ids: Uint32Array,
  knownBytes: number,
  locate: Locate<Ref>,
  [first, other]: readonly [Ref, Ref],
): number {
  locate(ids[0] ?? 0, first);
  let shared = first.headerFrom - first.keyFrom;
  for (let i = 1; i < ids.length && shared > knownBytes; i++) {
    locate(ids[i] ?? 0, other);
    const bytesMax = Math.min(shared, other.headerFrom - other.keyFrom);
    let at = knownBytes;
    while (at < bytesMax && first.bytes[first.keyFrom + at] === other.bytes[other.keyFrom + at]) at += 1;
    shared = at;
  }
  return shared;
}

function insertionSort<Ref extends KeyRef>(
  ids: Uint32Array,
  { from, to }: Part,
  locate: Locate<Ref>,
  [inserted, before]: readonly [Ref, Ref],
): void {
  for (let next = from + 1; next < to; next++) {
    const id = ids[next] ?? 0;
    locate(id, inserted);
    let at = next;
    for (; at > from; at--) {
      locate(ids[at - 1] ?? 0, before);
      if (compareKeyRefs(before, inserted) < 0) break;
      ids[at] = ids[at - 1] ?? 0;
    }
    ids[at] = id;
  }
}

export function compareKeyRefs(a: KeyRef, b: KeyRef): number {
  return compareKeys(a.bytes, a.keyFrom, a.headerFrom, b.bytes, b.keyFrom, b.headerFrom);
}
