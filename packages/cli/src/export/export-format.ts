import { counted } from "@raftkv/base/command";
import { badLine, bytesIn, countIn, field } from "./line-fields.js";
import type { Fields } from "./line-fields.js";
import { RECORD_FIELDS, STREAM_FIELDS, parseStreamLine } from "./stream-lines.js";
import type { RecordLine, StreamLine } from "./stream-lines.js";
import type { FoundKey } from "../input/key-value-text.js";

// An export is JSON lines: a header, one line for each key, stream and record, and an end line with counts.
//
// Version 2 adds streams and the `ttlMs` field. An export that needs neither is written as version 1, so that an older
// raftkv can read it. An older raftkv rejects version 2, which keeps it from importing an expiring key as permanent.

const FORMAT = "raftkv-export";
const VERSIONS = [1, 2];

export function headLine(revision: number, keys: number, isExtended = false): string {
  return `${JSON.stringify({ format: FORMAT, version: isExtended ? 2 : 1, revision, keys })}\n`;
}

/**
 * The end line's counts other than `keys`. `leftOut` counts the internal keys of deleted streams. The export skips
 * those keys, but the `keys` count in the header includes them.
 */
export interface FurtherCounts {
  readonly streams: number;
  readonly records: number;
  readonly leftOut: number;
}

export function endLine(
  keys: number,
  { leftOut = 0, records = 0, streams = 0 }: Partial<FurtherCounts> = {},
): string {
  const further = { ...(streams === 0 ? {} : { streams, records }), ...(leftOut === 0 ? {} : { leftOut }) };
  return `${JSON.stringify({ end: true, keys, ...further })}\n`;
}

export function contentsOf(counts: Omit<FurtherCounts, "leftOut"> & { readonly keys: number }): string {
  const streams = ` and ${counted(counts.streams, "stream")} with ${counted(counts.records, "record")}`;
  return counted(counts.keys, "key") + (counts.streams === 0 ? "" : streams);
}

/** @param ttlMs the key's remaining lifetime, or 0 if it does not expire. */
export function entryLine(
  { key, lease, value }: Pick<FoundKey, "key" | "lease" | "value">,
  ttlMs = 0,
): string {
  const lifetimeFields = { ...(lease === 0 ? {} : { lease }), ...(ttlMs === 0 ? {} : { ttlMs }) };
  return `${JSON.stringify({ ...field("key", key), ...field("value", value), ...lifetimeFields })}\n`;
}

export type ExportLine =
  | { readonly kind: "head"; readonly revision: number; readonly keys: number }
  | {
      readonly kind: "entry";
      readonly key: Buffer;
      readonly value: Buffer;
      readonly hasLease: boolean;
      /** The remaining lifetime, or 0 if the key does not expire. */
      readonly ttlMs: number;
    }
  | StreamLine
  | RecordLine
  | ({ readonly kind: "end"; readonly keys: number } & FurtherCounts);

/** The known fields of each kind of line. An import warns about any other field. */
export const LINE_FIELDS: Readonly<Record<ExportLine["kind"], readonly string[]>> = {
  head: ["format", "version", "revision", "keys"],
  entry: ["key", "keyBase64", "value", "valueBase64", "lease", "ttlMs"],
  stream: STREAM_FIELDS,
  record: RECORD_FIELDS,
  end: ["end", "keys", "streams", "records", "leftOut"],
};

/** @param isFirst whether this is the first non-blank line. @throws {CliError} BAD_INPUT, with the line number. */
export function parseExportLine(fields: Fields, number: number, isFirst: boolean): ExportLine {
  const { end, format, keys, lease, revision, version } = fields;
  if (isFirst) {
    if (format !== FORMAT) throw badLine(number, `is not a header: expected {"format":"${FORMAT}",…}`);
    if (!VERSIONS.includes(version as number))
      throw badLine(
        number,
        `has version ${JSON.stringify(version)}, this raftkv reads ${VERSIONS.join(" and ")}`,
      );
    if (typeof keys !== "number" || typeof revision !== "number")
      throw badLine(number, "must have numbers, without quotes, in `revision` and `keys`");
    return { kind: "head", revision, keys };
  }
  if (end === true && typeof keys === "number") {
    const count = (name: string): number => countIn(fields, name, number) ?? 0;
    return {
      kind: "end",
      keys,
      streams: count("streams"),
      records: count("records"),
      leftOut: count("leftOut"),
    };
  }
  if (fields["key"] === undefined && fields["keyBase64"] === undefined) {
    if (format === FORMAT) throw badLine(number, "is the header of another export: import one at a time");
    if (end !== undefined)
      throw badLine(number, `is not an end line: expected ${endLine(7).trim()}, with the number of keys`);
    const ofStream = parseStreamLine(fields, number);
    if (ofStream !== null) return ofStream;
  }
  const hasLease = (lease ?? 0) !== 0;
  return {
    kind: "entry",
    key: bytesIn(fields, "key", number),
    value: bytesIn(fields, "value", number),
    hasLease,
    ttlMs: countIn(fields, "ttlMs", number) ?? 0,
  };
}
