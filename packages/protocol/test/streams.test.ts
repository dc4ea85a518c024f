import { expect } from "chai";
import {
  DEFAULT_LIMITS,
  EVERYTHING,
  Op,
  PLAIN_PUT,
  ProtocolError,
  appendRequest,
  chunkKey,
  decodeChunk,
  decodeClientFrame,
  encodeRecords,
  encodeRequests,
  incrementRequest,
  leaseGrantRequest,
  leaseOfId,
  parseChunkKey,
  putRequest,
  streamChangeRequest,
  txnRequest,
} from "@raftkv/protocol";
import { singleKey } from "@raftkv/base";
import type { ClientFrame, StreamChange, TxnAppend, TxnOp, WireRequest } from "@raftkv/protocol";

const bytes = (text: string): Buffer => Buffer.from(text, "latin1");
const LIMITS = { ...DEFAULT_LIMITS, append: { records: 2, bytes: 300, headers: 1 } };
const RECORDS = [
  { body: Buffer.alloc(200, "b"), headers: [[bytes("name"), bytes("")] as const] },
  { body: bytes(""), headers: [] },
];
const APPEND: TxnAppend = {
  kind: "append",
  name: bytes("s"),
  records: encodeRecords(RECORDS),
  matchSeq: 0,
  fence: bytes("f"),
  timestampMs: null,
};
const PLAIN: TxnOp = { kind: "put", key: bytes("k"), value: bytes("v"), lease: 0, wantPrevious: false };
const NEW_OPS: readonly TxnOp[] = [
  APPEND,
  { kind: "increment", key: bytes("n"), by: -Number.MAX_SAFE_INTEGER, ttlMs: 5 },
  { ...PLAIN, extra: { ...PLAIN_PUT, ttlMs: 7, keepValue: true } },
  {
    kind: "get",
    range: singleKey(bytes("k")),
    ...EVERYTHING,
    extra: { revision: 3, sortBy: "mod", countAll: true },
  },
];

const decoded = (request: WireRequest): ClientFrame => decodeClientFrame(encodeRequests([request]), LIMITS);

describe("version 3 of the client protocol", () => {
  it("carries the new operations of transactions, and the changes of streams", () => {
    expect(decoded(txnRequest(1, 0, { compares: [], then: NEW_OPS, else: [] })).requests[0]).to.deep.include({
      then: NEW_OPS,
    });
    const changes: readonly StreamChange[] = [
      { kind: "create", settings: { keepBytes: 0, requireFence: false }, ifExists: "refuse", startSeq: 9 },
      { kind: "fence", fence: bytes("") },
      { kind: "trim", seq: 4 },
      { kind: "delete" },
    ];
    for (const change of changes)
      expect(decoded(streamChangeRequest(1, 0, bytes("s"), change)).requests[0]).to.deep.include({
        op: Op.streamChange,
        change,
      });
  });

  it("refuses a faulty request alone, and names the cause (C6, C7)", () => {
    const appending = (given: Partial<TxnAppend>): WireRequest =>
      appendRequest(1, 0, { ...APPEND, ...given });
    const header = [bytes("a"), bytes("b")] as const;
    const cases: readonly (readonly [WireRequest, RegExp])[] = [
      [appending({ name: bytes("a\0b") }), /a zero byte/],
      [appending({ name: bytes("") }), /not be empty/],
      [appending({ records: bytes("") }), /no record/],
      [appending({ records: APPEND.records.subarray(0, -1) }), /cut short/],
      [appending({ records: bytes("\xff\xff\xff\x7f\0") }), /cut short/],
      [appending({ records: Buffer.alloc(6) }), /3 records.*--max-append-records/],
      [appending({ records: Buffer.alloc(302) }), /302 bytes.*--max-append-bytes/],
      [
        appending({ records: encodeRecords([{ body: bytes(""), headers: [header, header] }]) }),
        /--max-record-headers/,
      ],
      [incrementRequest(1, 0, bytes("n"), 0.5), /safe integer/],
      [putRequest(1, 0, bytes("k"), bytes("v"), 3, false, { ...PLAIN_PUT, ttlMs: 1 }), /only one of these/],
      [leaseGrantRequest(1, 0, 5, 0n), /not all zero/],
    ];
    for (const [request, message] of cases) expect(decoded(request).refused[0]?.message).to.match(message);
  });

  it("decodes a stream's chunk and its key in the documented layout", () => {
    const chunk = Buffer.concat([
      Buffer.from(`0102000000e80300000000${"00".repeat(12)}`, "hex"),
      APPEND.records,
    ]);
    expect(decodeChunk(chunk)).to.deep.equal({ timestampMs: 1_000, records: RECORDS });
    expect(() => decodeChunk(chunk.subarray(0, -2))).to.throw(ProtocolError);
    expect(chunkKey(bytes("s"), 12)).to.deep.equal(bytes("s\x000000000000000012"));
    expect(parseChunkKey(chunkKey(bytes("s"), 2 ** 52))).to.deep.equal({ name: bytes("s"), seq: 2 ** 52 });
    for (const name of ["", "a\0b"]) expect(parseChunkKey(chunkKey(bytes(name), 1))).to.equal(null);
  });

  it("leaseOfId keeps an id below 2^51, and maps any other to a fixed hash", () => {
    expect(leaseOfId(2n ** 51n - 1n)).to.equal(2 ** 51 - 1);
    // SplitMix64's first output for the seed 0 is e220a8397b1dcdaf.
    expect(leaseOfId(BigInt.asIntN(64, 0x9e3779b97f4a7c15n))).to.equal(2 ** 52 + 0x0a8397b1dcdaf);
  });
});
