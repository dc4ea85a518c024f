import { NO_BYTES, writeVarint } from "@raftkv/base";
import { findChange } from "./history.js";
import type { ValueRef } from "../memory/key-value-list.js";
import { RecordHeader, markValueInline } from "../record/record.js";
import { LATEST_PREFIX_BYTES } from "../record/record-keys.js";
import type { ScanSource } from "../memory/latest-scan.js";
import type { LatestVersions } from "../memory/latest-versions.js";
import { EntryOffsets, LENGTHS_BYTES_MAX, copyBytes, withCapacity } from "../tables/entries.js";
import type { EntryFiller } from "../tables/merge-tables.js";

export interface RangeSource extends ScanSource {
  readonly latest: LatestVersions;
  readonly scanValueBytesMax: number;
}

/** Copies values from the history into the sorted tables during a merge, so that later scans need not look them up. */
export class InlinedValues implements EntryFiller {
  bytes = NO_BYTES;
  readonly offsets = new EntryOffsets();
  readonly #source: RangeSource;
  readonly #header = new RecordHeader();

  constructor(source: RangeSource) {
    this.#source = source;
  }

  /**
   * Copies a table entry into `bytes`, with its value appended to the record's header. Returns false if the record is
   * malformed or has its value already, or if the value is missing or too large.
   */
  fill(source: Buffer, { keyFrom, keyTo, to }: EntryOffsets): boolean {
    const header = this.#header;
    if (header.read(source, keyTo, to) !== null || header.valueFrom >= 0 || header.omittedBytes > 0)
      return false;
    const value = this.#valueOf(source, keyFrom + LATEST_PREFIX_BYTES, keyTo, header.modRevision);
    if (value === null) return false;
    const valueBytes = value.valueEnd - value.valueStart;
    if (valueBytes > this.#source.scanValueBytesMax) return false;
    const bytes = withCapacity(this.bytes, 0, LENGTHS_BYTES_MAX + to - keyFrom + valueBytes);
    this.bytes = bytes;
    const { offsets } = this;
    // An entry begins with the lengths of its key and its record. The second is stored plus one, as 0 marks a removal.
    offsets.keyFrom = writeVarint(bytes, writeVarint(bytes, 0, keyTo - keyFrom), to - keyTo + valueBytes + 1);
    offsets.keyTo = offsets.keyFrom + keyTo - keyFrom;
    offsets.to = offsets.keyTo + to - keyTo + valueBytes;
    copyBytes(source, keyFrom, to, bytes, offsets.keyFrom);
    copyBytes(value.source, value.valueStart, value.valueEnd, bytes, offsets.to - valueBytes);
    markValueInline(bytes, offsets.keyTo);
    return true;
  }

  /**
   * Looks up a value, or returns null if its change is missing. A missing change is not an error here, because the
   * entry may be outdated and its change garbage-collected. Readers detect real losses.
   */
  #valueOf(source: Buffer, from: number, to: number, revision: number): ValueRef | null {
    const { database, latest } = this.#source;
    const cached = latest.findValue(source, from, to, revision);
    if (cached !== null) return cached;
    const key = source.subarray(from, to);
    const change = findChange(database, key.toString("latin1"), key, revision);
    return change?.modRevision === revision ? change : null;
  }
}
