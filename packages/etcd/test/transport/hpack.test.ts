import { once } from "node:events";
import { connect, createServer } from "node:http2";
import type { IncomingHttpHeaders } from "node:http2";
import { Duplex } from "node:stream";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { HeaderDecoder } from "../../dist/http2/header-decoder.js";
import { STATIC_TABLE } from "../../dist/http2/static-table.js";
import { FLAG, FRAME, HELLO, frame } from "./support/raw-frames.js";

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

/** The header blocks that node:http2 makes of these requests, on one connection. */
async function blocksOf(requests: readonly Record<string, string>[]): Promise<Buffer[]> {
  const written: Buffer[] = [];
  const session = connect("http://node", {
    createConnection: () => wire(written),
    peerMaxConcurrentStreams: 1_000,
  });
  for (const headers of requests) session.request(headers).on("error", () => undefined);
  // Frames follow the 24-byte preface. Each has a 9-byte header, which begins with a 3-byte length and the type.
  const blocks = (): Buffer[] => {
    const found: Buffer[] = [];
    for (
      let bytes = Buffer.concat(written).subarray(24);
      bytes.length >= 9;
      bytes = bytes.subarray(9 + bytes.readUIntBE(0, 3))
    )
      if (bytes[3] === FRAME.headers) found.push(bytes.subarray(9, 9 + bytes.readUIntBE(0, 3)));
    return found;
  };
  await until("all requests are sent", () => blocks().length === requests.length);
  session.destroy();
  return blocks();
}

describe("HPACK decoding, compared with node:http2 (RFC 7541)", () => {
  it("decodes the Huffman code of every legal byte, and evicts table entries as node:http2 does", async () => {
    // "a" has a short code, so padding with it makes node:http2 choose Huffman coding. The header `again` repeats an
    // earlier value, which is either still in the dynamic table or has been evicted.
    const bytes = Array.from({ length: 256 }, (_, byte) => byte).filter(
      (byte) => ![0, 10, 13].includes(byte),
    );
    const value = (byte: number): string => `${"a".repeat(20)}${String.fromCharCode(byte)}a`;
    const requests = bytes.map((byte, at) => ({ now: value(byte), again: value(bytes[at >> 1] ?? 1) }));
    const decoder = new HeaderDecoder(4096);
    for (const [at, block] of (await blocksOf(requests)).entries()) {
      expect(block.includes("aaaa")).to.equal(false);
      expect(decoded(decoder, block)).to.include(requests[at]);
    }
  });

  it("has the same static table as node:http2", async () => {
    // A node:http2 server decodes a request that refers to each entry by its index. Headers that a request may not have
    // are left out, and only four pseudo-headers are sent.
    const entries = STATIC_TABLE.map((field, at) => ({ ...field, index: at + 1 })).filter(
      ({ name, isAllowed }) => isAllowed && !name.startsWith(":"),
    );
    // `0x80 | index` is a whole entry. `0x40 | index, 1, 0x30` is an entry's name with the literal value "0".
    const block = entries.flatMap(({ index, value }) =>
      value === "" ? [0x40 | index, 1, 0x30] : [0x80 | index],
    );
    const socket = wire([]);
    const server = createServer();
    server.emit("connection", socket);
    socket.push(
      Buffer.concat([
        HELLO,
        frame(FRAME.headers, FLAG.endHeaders, 1, Buffer.of(0x83, 0x87, 0x85, 0x41, 1, 0x30, ...block)),
      ]),
    );
    const [, , , raw] = (await once(server, "stream")) as [unknown, IncomingHttpHeaders, number, string[]];
    socket.destroy();
    const pseudo = [3, 7, 5].flatMap((index) => [
      STATIC_TABLE[index - 1]?.name,
      STATIC_TABLE[index - 1]?.value,
    ]);
    expect(raw).to.deep.equal([
      ...pseudo,
      STATIC_TABLE[0]?.name,
      "0",
      ...entries.flatMap(({ name, value }) => [name, value || "0"]),
    ]);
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
