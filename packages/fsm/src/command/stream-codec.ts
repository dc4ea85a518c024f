import type { StreamChange, StreamInfo, StreamSettings, TxnAppend } from "@raftkv/protocol/model";
import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";

/** Flags of an append. */
const HAS_MATCH = 1;
const HAS_FENCE = 2;
const HAS_TIMESTAMP = 4;

const CHANGES = ["create", "fence", "trim", "delete"] as const satisfies readonly StreamChange["kind"][];
/** A setting's bit in the mask is its position in this list. `requireFence` has the next bit. */
const LIMITS = ["keepMs", "keepBytes", "keepRecords", "deleteEmptyMs"] as const;
const HAS_REQUIRE_FENCE = 1 << LIMITS.length;
const INFO_NUMBERS = ["id", "first", "next", "bytes", "firstTimestampMs", "lastTimestampMs"] as const;

export const NO_FENCE = new Uint8Array();
export const NO_STREAM_SETTINGS: StreamSettings = {
  keepMs: 0,
  keepBytes: 0,
  keepRecords: 0,
  deleteEmptyMs: 0,
  requireFence: false,
};

export function writeAppend(writer: ByteWriter, append: TxnAppend): void {
  const { matchSeq, fence, timestampMs } = append;
  writer.byte(
    (matchSeq === null ? 0 : HAS_MATCH) |
      (fence.length === 0 ? 0 : HAS_FENCE) |
      (timestampMs === null ? 0 : HAS_TIMESTAMP),
  );
  if (matchSeq !== null) writer.varint(matchSeq);
  if (fence.length > 0) writer.blob(fence);
  if (timestampMs !== null) writer.uint48(timestampMs);
  writer.blob(append.name);
  writer.blob(append.records);
}

export function readAppend(reader: ByteReader): TxnAppend {
  const flags = reader.byte();
  const matchSeq = (flags & HAS_MATCH) === 0 ? null : reader.varint();
  const fence = (flags & HAS_FENCE) === 0 ? NO_FENCE : reader.blob();
  const timestampMs = (flags & HAS_TIMESTAMP) === 0 ? null : reader.uint48();
  return { kind: "append", name: reader.blob(), records: reader.blob(), matchSeq, fence, timestampMs };
}

export function writeStreamChange(writer: ByteWriter, change: StreamChange): void {
  writer.byte(CHANGES.indexOf(change.kind) + 1);
  if (change.kind === "fence") writer.blob(change.fence);
  else if (change.kind === "trim") writer.varint(change.seq);
  else if (change.kind === "create") {
    writer.byte(change.ifExists === "refuse" ? 1 : 0);
    writer.varint(change.startSeq);
    writeStreamSettings(writer, change.settings);
  }
}

export function readStreamChange(reader: ByteReader): StreamChange {
  const number = reader.byte();
  const kind = CHANGES[number - 1];
  switch (kind) {
    case "create": {
      const ifExists = reader.byte() === 0 ? "update" : "refuse";
      return { kind, ifExists, startSeq: reader.varint(), settings: readStreamSettings(reader) };
    }
    case "fence":
      return { kind, fence: reader.blob() };
    case "trim":
      return { kind, seq: reader.varint() };
    case "delete":
      return { kind };
    default:
      return reader.fail(`change ${number} of a stream is not in the range 1 to ${CHANGES.length}`);
  }
}

/** Writes a bit mask of the settings that are present, then their values. */
export function writeStreamSettings(writer: ByteWriter, settings: Partial<StreamSettings>): void {
  let mask = settings.requireFence === undefined ? 0 : HAS_REQUIRE_FENCE;
  for (const [at, name] of LIMITS.entries()) if (settings[name] !== undefined) mask |= 1 << at;
  writer.byte(mask);
  for (const name of LIMITS) if (settings[name] !== undefined) writer.varint(settings[name]);
  if (settings.requireFence !== undefined) writer.byte(settings.requireFence ? 1 : 0);
}

export function readStreamSettings(reader: ByteReader): Partial<StreamSettings> {
  const mask = reader.byte();
  const settings: { -readonly [Name in keyof StreamSettings]?: StreamSettings[Name] } = {};
  for (const [at, name] of LIMITS.entries()) if ((mask & (1 << at)) !== 0) settings[name] = reader.varint();
  if ((mask & HAS_REQUIRE_FENCE) !== 0) settings.requireFence = reader.byte() !== 0;
  return settings;
}

export function writeStreamInfo(writer: ByteWriter, info: StreamInfo): void {
  writer.blob(info.name);
  writer.blob(info.fence);
  writeStreamSettings(writer, info);
  for (const name of INFO_NUMBERS) writer.varint(info[name]);
}

export function readStreamInfo(reader: ByteReader): StreamInfo {
  const info = {
    name: Uint8Array.from(reader.blob()),
    fence: Uint8Array.from(reader.blob()),
    ...NO_STREAM_SETTINGS,
    ...readStreamSettings(reader),
  };
  const numbers = Object.fromEntries(INFO_NUMBERS.map((name) => [name, reader.varint()]));
  return { ...info, ...(numbers as Record<(typeof INFO_NUMBERS)[number], number>) };
}
