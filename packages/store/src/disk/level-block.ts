import { VarintReader } from "../bytes/varint.js";
import { KEY_SUFFIX_BYTES } from "../check/level-manifest.js";
import { copyBytes, withRoom } from "../tables/entries.js";
import { compareKeys } from "../tables/key-order.js";

/** The first byte after a key is 1 for a value, and 0 for a deletion. */
const IS_VALUE = 1;

/** Searches the blocks of LevelDB's tables (doc/table_format.md), which its index blocks are too. */
export class BlockSearch {
  readonly #reader = new VarintReader();
  #key: Buffer = Buffer.alloc(0);
  #keyBytes = 0;
  /** The value of the entry that `seek` has found is at [valueFrom, valueTo) in the block. */
  valueFrom = 0;
  valueTo = 0;

  get isValue(): boolean {
    return this.#key[this.#keyBytes] === IS_VALUE;
  }

  /**
   * Finds the first entry at or after `key`, which is the newest if the block has the key several times. Returns 0 if
   * the entry has that key, a positive number if it has a later one, and a negative number if there is none.
   * @throws {RangeError} the block is malformed.
   */
  seek(block: Buffer, key: Buffer): number {
    // A restart is an entry that shares no prefix with the one before. The block ends with their offsets and number.
    const restarts = block.readUInt32LE(block.length - 4);
    const end = block.length - 4 * (restarts + 1);
    let [low, high] = [0, restarts - 1];
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (this.#read(block, block.readUInt32LE(end + 4 * middle), key) < 0) low = middle;
      else high = middle - 1;
    }
    for (let at = block.readUInt32LE(end + 4 * low); at < end; at = this.valueTo) {
      const order = this.#read(block, at, key);
      if (order >= 0) return order;
    }
    return -1;
  }

  /** Reads the entry at `at`, and compares its key with `key`. */
  #read(block: Buffer, at: number, key: Buffer): number {
    const reader = this.#reader;
    reader.open(block, at);
    const shared = reader.next();
    const own = reader.next();
    const valueBytes = reader.next();
    this.valueFrom = reader.at + own;
    this.valueTo = this.valueFrom + valueBytes;
    if (this.valueTo > block.length || shared > this.#key.length) throw new RangeError("a malformed entry");
    this.#key = withRoom(this.#key, shared, own);
    copyBytes(block, reader.at, this.valueFrom, this.#key, shared);
    this.#keyBytes = shared + own - KEY_SUFFIX_BYTES;
    return compareKeys(this.#key, 0, this.#keyBytes, key, 0, key.length);
  }
}
