import { VarintReader } from "../bytes/varint.js";

const BLOCK_BYTES = 32 * 1024;
const HEADER_BYTES = 7;
const [FULL, LAST] = [1, 4];
const CASTAGNOLI = 0x82f63b78;
const MASK_DELTA = 0xa282ead8;

/** The tags of the fields in a record of LevelDB's manifest (db/version_edit.cc). */
const [COMPARATOR, COMPACT_POINTER, DELETED_FILE, NEW_FILE] = [1, 5, 6, 7];

/** Four CRC lookup tables of 256 entries each, for processing four bytes per step. */
const TABLES = new Int32Array(1024);
for (let byte = 0; byte < 256; byte++) {
  let crc = byte;
  for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ ((crc & 1) === 0 ? 0 : CASTAGNOLI);
  TABLES[byte] = crc;
}
for (let i = 256; i < TABLES.length; i++) {
  const before = TABLES[i - 256] ?? 0;
  TABLES[i] = (before >>> 8) ^ (TABLES[before & 0xff] ?? 0);
}

/** Returns the checksum that LevelDB stores for these bytes: CRC-32C, rotated and offset (util/crc32c.h). */
export function levelChecksum(bytes: Buffer): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let [crc, at] = [-1, 0];
  for (; at + 4 <= bytes.length; at += 4) {
    crc ^= view.getInt32(at, true);
    crc =
      (TABLES[768 + (crc & 0xff)] ?? 0) ^
      (TABLES[512 + ((crc >>> 8) & 0xff)] ?? 0) ^
      (TABLES[256 + ((crc >>> 16) & 0xff)] ?? 0) ^
      (TABLES[crc >>> 24] ?? 0);
  }
  for (; at < bytes.length; at++) crc = (crc >>> 8) ^ (TABLES[(crc ^ view.getUint8(at)) & 0xff] ?? 0);
  crc = ~crc;
  return (((crc >>> 15) | (crc << 17)) + MASK_DELTA) >>> 0;
}

/**
 * Returns the table numbers listed in LevelDB's manifest. Parsing stops silently at a torn or corrupt record, because
 * LevelDB verifies its manifest itself.
 */
export function tablesOfManifest(manifest: Buffer): number[] {
  const tables = new Set<number>();
  const reader = new VarintReader();
  const skipString = (): void => {
    const length = reader.next();
    reader.at += length;
  };
  for (const edit of recordsOfLog(manifest)) {
    for (reader.open(edit, 0); reader.at < edit.length;) {
      const tag = reader.next();
      // Every field but the comparator's name begins with a number.
      if (tag !== COMPARATOR) reader.skip(1);
      if (tag === COMPARATOR || tag === COMPACT_POINTER) skipString();
      if (tag === DELETED_FILE) tables.delete(reader.next());
      if (tag !== NEW_FILE) continue;
      tables.add(reader.next());
      // Skip the file size, the smallest key and the largest key.
      reader.skip(1);
      skipString();
      skipString();
    }
  }
  return [...tables];
}

/** Reassembles the records of a file in LevelDB's log format (doc/log_format.md). */
function* recordsOfLog(log: Buffer): Generator<Buffer, void, void> {
  const fragments: Buffer[] = [];
  for (let at = 0; at + HEADER_BYTES <= log.length;) {
    const end = at + HEADER_BYTES + log.readUInt16LE(at + 4);
    const typed = log.subarray(at + HEADER_BYTES - 1, end);
    if (end > log.length || levelChecksum(typed) !== log.readUInt32LE(at)) return;
    fragments.push(typed.subarray(1));
    if (typed[0] === FULL || typed[0] === LAST) yield Buffer.concat(fragments.splice(0));
    const left = BLOCK_BYTES - (end % BLOCK_BYTES);
    at = left < HEADER_BYTES ? end + left : end;
  }
}
