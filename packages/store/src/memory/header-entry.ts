// The layout of an entry in a `HeaderCache`, which finds a key's latest version without reading the disk. An entry has
// the key and the version's *header*, which is its record without the value. The value is cached apart, in a numbered
// buffer called a *slab*. The key's *slot* is its place in the memtable, which has the version until it is flushed.

/** Longer keys are not cached: they are rare, and each would evict many others. */
export const KEY_BYTES_MAX = 1_024;
export const WORD_BYTES = Uint32Array.BYTES_PER_ELEMENT;
/**
 * An entry begins with six words, followed by the key and the header. The slab number needs two words, because a busy
 * store can use 2^32 slabs within weeks. The constants that end in `_AT` are the numbers of these words.
 *
 *     0     length of the key (lower half) and of the header (upper half)
 *     1     bytes reserved for key and header (lower half), offset of the value in its slab (upper half)
 *     2     length of the value
 *     3     the key's slot in its memtable
 *     4, 5  number of the slab, lower word first
 */
const PREFIX_WORDS = 6;
export const PREFIX_BYTES = PREFIX_WORDS * WORD_BYTES;
export const CAPACITY_AT = 1;
export const VALUE_BYTES_AT = 2;
export const SLOT_AT = 3;
export const SLAB_AT = 4;
/** An entry has this many spare bytes, so that the key's next header usually fits in place. */
const SPARE_BYTES = 6;

/** The argument of `HeaderCache.set`. Key and header are adjacent in `source`. One instance is reused for all puts. */
export class Entry {
  source: Buffer = Buffer.alloc(0);
  keyFrom = 0;
  headerFrom = 0;
  headerTo = 0;
  modRevision = 0;
  /** The number of the slab that holds the value, or 0 for none. */
  slab = 0;
  valueStart = 0;
  valueBytes = 0;
  /** The version is a deletion or has an empty value, so there is no value to look up. */
  isEmpty = true;
  slot = 0;
}

/** Returns the size of a new entry in the cache, rounded up to whole words. */
export function bytesOf({ keyFrom, headerTo }: Entry): number {
  return PREFIX_BYTES + Math.ceil((headerTo - keyFrom + SPARE_BYTES) / WORD_BYTES) * WORD_BYTES;
}
