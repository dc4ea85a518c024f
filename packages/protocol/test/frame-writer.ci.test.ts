import { createRequire } from "node:module";
import { runInNewContext } from "node:vm";
import {
  DEFAULT_LIMITS,
  HEAD_BYTES_MAX,
  ProtocolError,
  decodeClientFrame,
  decodeNodeFrame,
  Op,
  encodeReplies,
  encodeRequests,
  getReply,
  getRequest,
  putReply,
  putRequest,
  withHead,
} from "@raftkv/protocol";
import { encodePeerFrame } from "@raftkv/protocol/peer";
import { expect } from "chai";
import { Packr } from "msgpackr";
import type { GroupId } from "raft-ts";

const packr = new Packr({ useRecords: false });
/** Numbers around the points at which the encoding changes. */
const EDGES = [
  0,
  1,
  23,
  24,
  25,
  31,
  32,
  127,
  128,
  255,
  256,
  65_535,
  65_536,
  2 ** 31,
  2 ** 32 - 1,
  2 ** 32,
  2 ** 53 - 1,
];

describe("The writer of frames", () => {
  it("does not overwrite a frame when later frames, small or large, are written (J)", () => {
    const sizes = [10, 70_000, 3, 40_000, 40_000, 1_000_000, 5];
    const values = sizes.map((size, index) => Buffer.alloc(size, index + 1));
    const frames = values.map((value) => encodePeerFrame(1 as GroupId, [[value]]));
    for (const frame of frames) withHead(frame, true);
    for (const [index, value] of values.entries()) {
      expect(frames[index]?.equals(packr.pack([1, [[value]]])), `frame ${index}`).to.equal(true);
    }
  });

  it("keeps a frame in a buffer of about its size, or in a slab, also after a large frame", () => {
    for (const size of [2_000_000, 10, 9_000, 10]) {
      const frame = encodePeerFrame(1 as GroupId, [[Buffer.alloc(size)]]);
      expect(frame.buffer.byteLength).to.be.at.most(size === 10 ? 65_536 : size + 100);
    }
  });

  it("neither writes into the buffer of a program's own msgpackr, nor lends it one (J)", () => {
    const own = Buffer.alloc(10_000);
    packr.useBuffer(own);
    const frame = encodePeerFrame(1 as GroupId, [[7]]);
    expect(packr.pack("text").buffer).to.equal(own.buffer);
    own.fill(0);
    expect(frame.toString("hex")).to.equal("9201919107");
  });

  it("does not change how a program that takes the same build of msgpackr encodes bytes", () => {
    const shared = createRequire(import.meta.url)("msgpackr/index-no-eval") as { Packr: typeof Packr };
    const packed = new shared.Packr({ moreTypes: true }).pack(Uint8Array.of(1, 2));
    expect(packed.toString("hex")).to.equal("c70374010102");
  });

  it("writes bytes from another realm, or with a toJSON of their own, as bytes", () => {
    class Shown extends Uint8Array {
      toJSON = (): string => "shown";
    }
    for (const bytes of [runInNewContext("Uint8Array.of(1, 2, 3).subarray(1)"), Shown.of(2, 3)])
      expect(encodePeerFrame(1 as GroupId, [[bytes]]).toString("hex")).to.equal("92019191c4020203");
  });

  it("writes an array whose memory was transferred as empty, and does not fail the frame", () => {
    const bytes = Uint8Array.of(1, 2);
    structuredClone(bytes.buffer, { transfer: [bytes.buffer] });
    expect(encodePeerFrame(1 as GroupId, [[bytes]]).toString("hex")).to.equal("92019191c400");
  });

  it("throws a TypeError for an unsupported value, and still writes the next frame correctly", () => {
    expect(() => encodePeerFrame(1 as GroupId, [[Buffer.alloc(100_000), {}]])).to.throw(TypeError);
    expect(() => encodePeerFrame(1 as GroupId, [[undefined]])).to.throw(TypeError);
    expect(encodePeerFrame(1 as GroupId, [[7]]).toString("hex")).to.equal("9201919107");
  });

  it("withHead prepends a WebSocket header in each of its length forms (RFC 6455, 5.2)", () => {
    /** Returns the header, in hex, of a frame of exactly `frameBytes`. */
    const headOf = (frameBytes: number, { masked }: { masked: boolean }): string => {
      // Around the value are 4 bytes of arrays and the group, and the value's own type and length.
      const lengthBytes = frameBytes < 256 ? 1 : frameBytes < 65_536 ? 2 : 4;
      const frame = encodePeerFrame(1 as GroupId, [[Buffer.alloc(frameBytes - 4 - 1 - lengthBytes)]]);
      expect(frame.length).to.equal(frameBytes);
      const whole = withHead(frame, masked);
      const headBytes = whole.length - frame.length;
      expect(headBytes).to.be.at.most(HEAD_BYTES_MAX);
      expect(whole.subarray(headBytes).equals(frame)).to.equal(true);
      return whole.subarray(0, headBytes).toString("hex");
    };
    expect(headOf(124, { masked: false })).to.equal("827c");
    expect(headOf(124, { masked: true })).to.equal("82fc00000000");
    expect(headOf(298, { masked: false })).to.equal("827e012a");
    expect(headOf(298, { masked: true })).to.equal("82fe012a00000000");
    expect(headOf(100_000, { masked: false })).to.equal("827f00000000000186a0");
    expect(headOf(100_000, { masked: true })).to.equal("82ff00000000000186a000000000");
  });
});

describe("Frames with nothing but puts, gets and their replies", () => {
  const key = Buffer.from("key");
  const value = Buffer.alloc(300, 7);

  const positiveEdges = EDGES.filter((edge) => edge > 0);

  it("are decoded to the requests that were sent, with numbers of every width", () => {
    for (const number of positiveEdges) {
      const deadlineMs = Math.min(number, 2 ** 31 - 1);
      const [empty, long] = [Buffer.alloc(0), Buffer.alloc(10_000)];
      const requests = [
        putRequest(number, deadlineMs, key, value),
        putRequest(number, 0, value, empty),
        getRequest(number, 5, key, true),
        getRequest(number, 5, long, false),
      ];
      const session = { session: number, answeredBelow: number };
      const put = { requestId: number, op: Op.put, lease: 0, wantPrevious: false };
      const get = { requestId: number, op: Op.get, deadlineMs: 5, revision: 0 };
      expect(decodeClientFrame(encodeRequests(requests, session), DEFAULT_LIMITS)).to.deep.equal({
        session,
        refused: [],
        requests: [
          { ...put, deadlineMs, key, value },
          { ...put, deadlineMs: 0, key: value, value: empty },
          { ...get, key, linearizable: true },
          { ...get, key: long, linearizable: false },
        ],
      });
    }
  });

  it("are decoded to the replies that were sent, with numbers of every width", () => {
    for (const number of positiveEdges) {
      const entry = { value, createRevision: number, modRevision: number, version: number, lease: number };
      const none = { value: null, createRevision: 0, modRevision: 0, version: 0, lease: 0 };
      const replies = [
        putReply(number, number),
        getReply(number, number, null),
        getReply(number, number, entry),
      ];
      const [frame = Buffer.alloc(0)] = encodeReplies(replies, 100_000);
      const head = { requestId: number, revision: number };
      expect(decodeNodeFrame(frame)).to.deep.equal({
        kind: "replies",
        replies: [
          { ...head, op: Op.put, previous: null },
          { ...head, op: Op.get, ...none },
          { ...head, op: Op.get, ...entry },
        ],
      });
    }
  });

  it("fail with a ProtocolError when they are truncated anywhere, or have trailing bytes (C6)", () => {
    const entry = { value, createRevision: 300, modRevision: 70_000, version: 2 ** 40, lease: 0 };
    const frame = encodeRequests([putRequest(1, 5000, key, value), getRequest(2 ** 40, 0, key, true)]);
    const [replies = Buffer.alloc(0)] = encodeReplies(
      [putReply(1, 300), getReply(2, 70_000, entry)],
      100_000,
    );
    for (let length = 0; length < frame.length; length += 1) {
      expect(() => decodeClientFrame(frame.subarray(0, length), DEFAULT_LIMITS)).to.throw(ProtocolError);
    }
    for (let length = 0; length < replies.length; length += 1) {
      expect(() => decodeNodeFrame(replies.subarray(0, length))).to.throw(ProtocolError);
    }
    expect(() => decodeClientFrame(Buffer.concat([frame, Buffer.of(0)]), DEFAULT_LIMITS)).to.throw(
      ProtocolError,
    );
    expect(() => decodeNodeFrame(Buffer.concat([replies, Buffer.of(0)]))).to.throw(ProtocolError);
  });
});
