import { VarintReader } from "@raftkv/base";
import { KEY_SUFFIX_BYTES, sequenceAt } from "./level-manifest.js";
import { copyBytes, withCapacity } from "../tables/entries.js";
import { compareKeys } from "../tables/key-order.js";

/** The first byte after a key is 1 for a value, and 0 for a deletion. The entry's sequence number follows. */
const IS_VALUE = 1;

/**
 * Returns the offset at which a block's entries end. The block ends with the offsets of its restart points, and then
 * their count (4 bytes each). A restart point is an entry that stores its whole key, without prefix compression.
 */
export function entriesEnd(block: Buffer): number {
  return block.length - 4 * (block.readUInt32LE(block.length - 4) + 1);
}

/** A reusable decoder for one entry in a data block or index block of a LevelDB table (doc/table_format.md). */
export class BlockEntry {
  readonly #reader = new VarintReader();
  /** The entry's key is in the first `keyBytes` of this buffer, which the next entry overwrites. */
  key: Buffer = Buffer.alloc(0);
  keyBytes = 0;
  /** The entry's value is at [valueFrom, valueTo) in the block. */
  valueFrom = 0;
  valueTo = 0;

  get isValue(): boolean {
    return this.key[this.keyBytes] === IS_VALUE;
  }

  get sequence(): number {
    return sequenceAt(this.key, this.keyBytes);
  }

  /** Returns whether this entry has a smaller key than `other`, or the same key and is newer. */
  isBefore(other: BlockEntry): boolean {
    const order = compareKeys(this.key, 0, this.keyBytes, other.key, 0, other.keyBytes);
    return order === 0 ? this.sequence > other.sequence : order < 0;
  }

  /**
   * Finds the first entry at or after `key`, which is the newest if the block has the key several times. Returns 0 if
   * the entry has that key, a positive number if it has a later one, and a negative number if there is none.
   * @throws {RangeError} the block is malformed.
   */
  seek(block: Buffer, key: Buffer): number {
    const end = entriesEnd(block);
    const orderAt = (at: number): number => {
      this.read(block, at);
      return compareKeys(this.key, 0, this.keyBytes, key, 0, key.length);
    };
    // A binary search finds the last restart point before `key`, and a linear search continues from there. The words
    // after `end` are the restart offsets and their count, so the last offset is the second word from the end.
    let low = 0;
    let high = (block.length - end) / 4 - 2;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (orderAt(block.readUInt32LE(end + 4 * middle)) < 0) low = middle;
      else high = middle - 1;
    }
    for (let at = block.readUInt32LE(end + 4 * low); at < end; at = this.valueTo) {
      const order = orderAt(at);
      if (order >= 0) return order;
    }
    return -1;
  }

  /**
   * Reads the entry at `at`. It must follow the last one, or be a restart, which shares no prefix with the one before.
   * @throws {RangeError} the block is malformed.
   */
  read(block: Buffer, at: number): void {
    const reader = this.#reader;
    reader.open(block, at);
    const sharedBytes = reader.next();
    const unsharedBytes = reader.next();
    const valueBytes = reader.next();
    this.valueFrom = reader.at + unsharedBytes;
    this.valueTo = this.valueFrom + valueBytes;
    if (this.valueTo > block.length || sharedBytes > this.key.length)
      throw new RangeError("a malformed entry");
    this.key = withCapacity(this.key, sharedBytes, unsharedBytes);
    copyBytes(block, reader.at, this.valueFrom, this.key, sharedBytes);
    this.keyBytes = sharedBytes + unsharedBytes - KEY_SUFFIX_BYTES;
    if (this.keyBytes < 0 || (this.key[this.keyBytes] ?? 0) > IS_VALUE)
      throw new RangeError("a malformed key");
  }
}
