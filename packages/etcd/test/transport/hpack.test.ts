import { once } from "node:events";
import { connect, createServer } from "node:http2";
import type { IncomingHttpHeaders } from "node:http2";
import { Duplex } from "node:stream";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { HeaderDecoder } from "../../dist/http2/header-decoder.js";
import { STATIC_TABLE } from "../../dist/http2/static-table.js";
import { FLAG, FRAME, HELLO, frame } from "./support/raw-frames.js";

const PREFACE_BYTES = 24;
const FRAME_HEAD_BYTES = 9;

function decoded(decoder: HeaderDecoder, block: Buffer): Record<string, string> {
  return Object.fromEntries(decoder.decode(block, 0, block.length).map(({ name, value }) => [name, value]));
}

/** Returns a fake socket that collects its output in `written`. */
function wire(written: Buffer[]): Duplex {
  const write = (chunk: Buffer, _: unknown, done: () => void): void => {
    written.push(Buffer.from(chunk));
    done();
  };
  return new Duplex({ read() {}, write });
}

/** Returns the payloads of the HEADERS frames in a client's output. */
function headerBlocksIn(output: Buffer): Buffer[] {
  const blocks: Buffer[] = [];
  let rest = output.subarray(PREFACE_BYTES);
  while (rest.length >= FRAME_HEAD_BYTES) {
    const end = FRAME_HEAD_BYTES + rest.readUIntBE(0, 3);
    const type = rest[3];
    if (type === FRAME.headers) blocks.push(rest.subarray(FRAME_HEAD_BYTES, end));
    rest = rest.subarray(end);
  }
  return blocks;
}

/** The header blocks that node:http2 makes of these requests, on one connection. */
async function blocksOf(requests: readonly Record<string, string>[]): Promise<Buffer[]> {
  const written: Buffer[] = [];
  const session = connect("http://node", {
    createConnection: () => wire(written),
    peerMaxConcurrentStreams: 1_000,
  });
  for (const headers of requests) session.request(headers).on("error", () => undefined);
  const blocks = (): Buffer[] => headerBlocksIn(Buffer.concat(written));
  await until("all requests are sent", () => blocks().length === requests.length);
  session.destroy();
  return blocks();
}

describe("HPACK decoding, compared with node:http2 (RFC 7541)", () => {
  it("decodes the Huffman code of every legal byte, and evicts table entries as node:http2 does", async () => {
    // "a" has a short code, so padding with it makes node:http2 choose Huffman coding. The header `again` repeats an
    // earlier value, which is either still in the dynamic table or has been evicted.
    const illegal = Buffer.from("\0\n\r");
    const bytes = Array.from({ length: 256 }, (_, byte) => byte).filter((byte) => !illegal.includes(byte));
    const value = (byte: number): string => `${"a".repeat(20)}${String.fromCharCode(byte)}a`;
    const requests = bytes.map((byte, at) => ({ now: value(byte), again: value(bytes[at >> 1] ?? 1) }));
    const decoder = new HeaderDecoder(4096);
    for (const [at, block] of (await blocksOf(requests)).entries()) {
      expect(block.includes("aaaa"), "plain text in the block").to.equal(false);
      expect(decoded(decoder, block)).to.include(requests[at]);
    }
  });

  it("has the same static table as node:http2", async () => {
    // A node:http2 server decodes a request that refers to each entry by its index. Headers that a request may not have
    // are left out. Of the pseudo-headers, it has :method POST, :scheme https, :path /index.html and :authority.
    const all = STATIC_TABLE.map((field, at) => ({ ...field, index: at + 1 }));
    const pseudoHeaders = [3, 7, 5, 1].flatMap((wanted) => all.filter(({ index }) => index === wanted));
    const headers = all.filter(({ name, isAllowed }) => isAllowed && !name.startsWith(":"));
    const entries = [...pseudoHeaders, ...headers];
    // An entry that has no value of its own is sent with the literal value "0".
    const wholeEntry = (index: number): number[] => [0x80 | index];
    const nameWithZero = (index: number): number[] => [0x40 | index, 1, "0".charCodeAt(0)];
    const block = entries.flatMap(({ index, value }) =>
      value === "" ? nameWithZero(index) : wholeEntry(index),
    );

    const socket = wire([]);
    const server = createServer();
    server.emit("connection", socket);
    socket.push(Buffer.concat([HELLO, frame(FRAME.headers, FLAG.endHeaders, 1, Buffer.from(block))]));
    const [, , , raw] = (await once(server, "stream")) as [unknown, IncomingHttpHeaders, number, string[]];
    socket.destroy();
    expect(raw).to.deep.equal(entries.flatMap(({ name, value }) => [name, value || "0"]));
    expect(STATIC_TABLE).to.have.length(61);
  });

  it("refuses a malformed header block, and names the cause", () => {
    const blocks = {
      "80": "no entry 0",
      be: "no entry 62",
      "3fe21f": "may not have 4097 bytes",
      "8220": "follows a header",
      ffffffffff7f: "too large",
      "0405aa": "ends within a string",
      "048100": "not padded",
      "04821fff": "not padded",
      "0484ffffffff": "end mark",
    };
    for (const [hex, why] of Object.entries(blocks))
      expect(() => decoded(new HeaderDecoder(4096), Buffer.from(hex, "hex")), hex).to.throw(why);
  });
});
