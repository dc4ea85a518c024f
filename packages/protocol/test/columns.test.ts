// A range reply can be encoded from "columns" instead of objects: `sources` has the buffers that hold each key and
// value, and `numbers` has their offsets and each entry's revisions, version and lease.
import { expect } from "chai";
import { Op, ProtocolError, decodeNodeFrame, encodeReplies, rangeReply } from "@raftkv/protocol";
import type { KeyValue } from "@raftkv/protocol";

const FRAME_BYTES = 16 * 1024 * 1024;
/** A lease field in this range holds a key's expiry time, which a client must see as lease 0. */
const DUE_MARK = 2 ** 51 + 5;
/** Values on both sides of each point at which MessagePack needs a wider number or length. */
const NUMBERS = [0, 127, 128, 255, 256, 65_535, 65_536, 2 ** 31, 2 ** 32 - 1, 2 ** 32, DUE_MARK, 2 ** 52];
const LENGTHS = [0, 1, 40, 41, 255, 256, 513, 65_535, 65_536];

function entriesOf(count: number, lengths: readonly number[]): KeyValue[] {
  const cycled = (list: readonly number[], at: number): number => list[at % list.length] ?? 0;
  return Array.from({ length: count }, (_, at) => ({
    key: Buffer.alloc(cycled(lengths, at), `key ${at}`),
    value: Buffer.alloc(cycled(lengths, Math.floor(at / lengths.length)), `value ${at}`),
    createRevision: cycled(NUMBERS, at),
    modRevision: cycled(NUMBERS, at + 1),
    version: cycled(NUMBERS, at + 2),
    lease: cycled(NUMBERS, at + 3),
  }));
}

/** Encodes the entries from columns, with each key and value in the middle of a buffer of its own. */
function frameOfColumns(entries: readonly KeyValue[]): Buffer {
  const padded = (bytes: Uint8Array): Buffer => Buffer.concat([Buffer.from("<"), bytes, Buffer.from(">")]);
  const sources = entries.flatMap(({ key, value }) => [padded(key), padded(value)]);
  const numbers = Float64Array.from(
    entries.flatMap(({ createRevision, key, lease, modRevision, value, version }) =>
      [1, 1 + key.length, 1, 1 + value.length].concat(createRevision, modRevision, version, lease),
    ),
  );
  return frameOf({ length: entries.length, sources, numbers });
}

function frameOf(entries: Parameters<typeof rangeReply>[2]["entries"]): Buffer {
  return encodeReplies([rangeReply(1, 9, { entries, more: false, count: null })], FRAME_BYTES)[0] as Buffer;
}

function decoded(frame: Buffer): KeyValue[] {
  const found = decodeNodeFrame(frame);
  const reply = found.kind === "replies" ? found.replies[0] : undefined;
  return reply?.op === Op.range ? [...reply.entries] : [];
}

describe("a range reply that is encoded from columns", () => {
  it("has the same bytes as one from objects, and decodes to the entries, with lease 0 for an expiry time", () => {
    const entries = entriesOf(LENGTHS.length ** 2, LENGTHS);
    const frame = frameOfColumns(entries);
    expect(frame.equals(frameOf(entries))).to.equal(true);
    const shown = entries.map((entry) => ({ ...entry, lease: entry.lease === DUE_MARK ? 0 : entry.lease }));
    const brief = ({ key, value, ...numbers }: KeyValue) => [
      Buffer.from(key).toString(),
      Buffer.from(value).toString(),
      numbers,
    ];
    expect(decoded(frame).map(brief)).to.deep.equal(shown.map(brief));
  });

  it("keeps every bit of data from a shared buffer, even eight bytes that read as a NaN", () => {
    const words = ["010000000000f07f", "ffffffffffffffff", "0000000000000080", "0100000000000000", "a1"];
    const source = Buffer.from(words.join("").repeat(8), "hex");
    const places = Array.from({ length: 70 }, (_, at) => [at, at + (at % 11), at, 2 * at] as const);
    const facts = { createRevision: 1, modRevision: 2, version: 3, lease: 0 };
    const entries = places.map(([keyFrom, keyTo, from, to]) => ({
      key: source.subarray(keyFrom, keyTo),
      value: source.subarray(from, to),
      ...facts,
    }));
    const numbers = Float64Array.from(places.flatMap((place) => [...place, 1, 2, 3, 0]));
    const frame = frameOf({
      length: places.length,
      sources: places.flatMap(() => [source, source]),
      numbers,
    });
    expect(frame.equals(frameOf(entries))).to.equal(true);
  });

  it("fails to decode with a ProtocolError if it is truncated at any byte (C6)", () => {
    const frame = frameOfColumns(entriesOf(12, [0, 3, 30]));
    for (let end = 0; end < frame.length; end += 1)
      expect(() => decoded(frame.subarray(0, end)), `${end} bytes`).to.throw(ProtocolError);
  });
});
