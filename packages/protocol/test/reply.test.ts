import {
  ERRORS,
  Op,
  ProtocolError,
  decodeNodeFrame,
  deleteReply,
  encodeLeaderNotice,
  encodeReplies,
  errorReply,
  getReply,
  putReply,
} from "@raftkv/protocol";
import type { Reply, WireErrorCode, WireReply } from "@raftkv/protocol";
import { expect } from "chai";
import { Packr } from "msgpackr";

const packr = new Packr({ useRecords: false });
const leader = { name: "n2", address: "127.0.0.1:7402", term: 9 };
/** An error reply has this in place of an operation. */
const ERROR_OP = 0;

function replies(frame: Buffer): readonly Reply[] {
  const decoded = decodeNodeFrame(frame);
  return decoded.kind === "replies" ? decoded.replies : expect.fail("these are no replies");
}

function roundTrip(...sent: WireReply[]): readonly Reply[] {
  return encodeReplies(sent, 1_000_000).flatMap(replies);
}

describe("reply frames", () => {
  it("survive encoding and decoding", () => {
    const value = Buffer.from([0, 1, 255]);
    const counters = { createRevision: 2 ** 33, modRevision: 2 ** 34, version: 3, lease: 2 ** 35 };
    const none = { createRevision: 0, modRevision: 0, version: 0, lease: 0 };
    expect(
      roundTrip(
        putReply(1, 10),
        getReply(2, 11, { value, ...counters }),
        getReply(3, 12, null),
        deleteReply(4, 13, 1),
      ),
    ).to.deep.equal([
      { requestId: 1, op: Op.put, revision: 10, previous: null },
      { requestId: 2, op: Op.get, revision: 11, value, ...counters },
      { requestId: 3, op: Op.get, revision: 12, value: null, ...none },
      { requestId: 4, op: Op.delete, revision: 13, deleted: 1, previous: [] },
    ]);
  });

  it("distinguish an empty value from a missing key", () => {
    const empty = { value: new Uint8Array(0), createRevision: 1, modRevision: 1, version: 1, lease: 0 };
    const [found, missing] = roundTrip(getReply(1, 1, empty), getReply(2, 1, null));
    expect(found).to.have.property("value").that.deep.equals(Buffer.alloc(0));
    expect(missing).to.have.property("value", null);
  });

  it("carry UNKNOWN_GROUP under a number that older clients know", () => {
    const [, , wire] = errorReply(1, { code: "UNKNOWN_GROUP", message: "m", retryable: false });
    expect(wire).to.equal(ERRORS.INVALID_ARGUMENT.wire);
  });

  describe("carry every error code that a node can send", () => {
    const neverSent = [
      "CLOSED",
      "INVALID_VALUE",
      "TLS_FAILED",
      "MIXED_CLUSTERS",
      "STREAM_TRIMMED",
      "UNDO_CONFLICT",
      "LOCK_LOST",
    ];
    // APPEND_CONDITION has details of its own.
    const codes = Object.keys(ERRORS).filter(
      (code) => !neverSent.includes(code) && code !== "APPEND_CONDITION",
    ) as WireErrorCode[];
    const noFact = { floor: null, revision: null, lease: null, version: null };

    it("with the common details, and of the four facts only the one that belongs to the code", () => {
      const common = { leader, retryAfterMs: 5, limit: 6 };
      const allFacts = { floor: 7, revision: 7, lease: 7, version: 7 };
      for (const code of codes) {
        const { retryable, fact } = ERRORS[code];
        const refusal = { code, message: "m", retryable };
        const ownFact = fact === null ? {} : { [fact]: 7 };
        expect(roundTrip(errorReply(1, refusal, { ...common, ...allFacts }))).to.deep.equal([
          { requestId: 1, op: ERROR_OP, ...refusal, ...common, ...noFact, ...ownFact },
        ]);
      }
    });

    it("without details, and with the opposite of the code's usual retryable", () => {
      const noCommon = { leader: null, retryAfterMs: null, limit: null };
      for (const code of codes) {
        const refusal = { code, message: "", retryable: !ERRORS[code].retryable };
        expect(roundTrip(errorReply(2, refusal))).to.deep.equal([
          { requestId: 2, op: ERROR_OP, ...refusal, ...noCommon, ...noFact },
        ]);
      }
    });
  });

  it("are the bytes that docs/internals/protocol.md shows", () => {
    const [put] = encodeReplies([putReply(1, 7)], 1000);
    expect(put?.toString("hex")).to.equal("92019193010107");
    const [refused] = encodeReplies(
      [errorReply(1, { code: "NOT_LEADER", message: "no", retryable: true }, { leader })],
      1000,
    );
    expect(refused?.toString("hex")).to.equal(
      "92019199010001c3a26e6f93a26e32ae3132372e302e302e313a3734303209c0c0c0",
    );
    expect(encodeLeaderNotice(leader).toString("hex")).to.equal(
      "920293a26e32ae3132372e302e302e313a3734303209",
    );
    expect(encodeLeaderNotice(null).toString("hex")).to.equal("9202c0");
  });

  it("are split into frames of at most frameBytes, in order, with none missing (C7)", () => {
    const value = Buffer.alloc(1000);
    const entry = { value, createRevision: 1, modRevision: 1, version: 1, lease: 0 };
    const refusal = { code: "UNAVAILABLE", message: "ü".repeat(500), retryable: true } as const;
    const sent: WireReply[] = [];
    for (let id = 1; id <= 100; id += 1) {
      if (id % 3 === 0) sent.push(putReply(id, id));
      else if (id % 3 === 1) sent.push(getReply(id, id, entry));
      else sent.push(errorReply(id, refusal));
    }
    const frames = encodeReplies(sent, 5000);
    for (const frame of frames) expect(frame.length).to.be.lessThanOrEqual(5000);
    expect(frames.length).to.be.lessThan(100);
    expect(frames.flatMap(replies).map((reply) => reply.requestId)).to.deep.equal(sent.map(([id]) => id));
    expect(encodeReplies(sent, 10_000_000).length).to.equal(1);
    expect(encodeReplies([], 5000)).to.deep.equal([]);
  });

  it("a leader notice survives encoding and decoding", () => {
    expect(decodeNodeFrame(encodeLeaderNotice(leader))).to.deep.equal({ kind: "leader", leader });
    expect(decodeNodeFrame(encodeLeaderNotice(null))).to.deep.equal({ kind: "leader", leader: null });
  });

  describe("a malformed frame throws a ProtocolError, which closes the connection (C6)", () => {
    // A frame is [1, replies] or [2, leader]. An error's fields are its code, retryable, a message and four details.
    const replyFrame = (op: number, ...fields: unknown[]) => [1, [[1, op, ...fields]]];
    const cases: Record<string, unknown> = {
      "nothing but a number": 1,
      "another kind of frame": [6, []],
      "no kind of frame": [],
      "one field more": [1, [], 0],
      "replies that are no array": [1, 5],
      "a reply that is no array": [1, [5]],
      "a reply without a number": [1, [[null, 1, 1]]],
      "an unknown operation": replyFrame(19, 1),
      "a put's reply with a field too many": replyFrame(Op.put, 1, null, 1),
      "a put's reply whose previous is a number": replyFrame(Op.put, 1, 1),
      "a revision as text": replyFrame(Op.put, "1"),
      "a revision of -1": replyFrame(Op.put, -1),
      "a value as text": replyFrame(Op.get, 1, "v", 1, 1, 1, 1),
      "a get's reply cut short": replyFrame(Op.get, 1, Buffer.alloc(1)),
      "a get's reply without a revision": replyFrame(Op.get),
      "a delete's reply cut short": replyFrame(Op.delete, 1),
      "an unknown error code": replyFrame(ERROR_OP, 99, true, "m", null, null, null, null),
      "retryable as a number": replyFrame(ERROR_OP, 1, 1, "m", null, null, null, null),
      "an error without its facts": replyFrame(ERROR_OP, 1, true, "m"),
      "a leader without a term": replyFrame(ERROR_OP, 1, true, "m", ["n1", "a:1"], null, null, null),
      "a leader as text": [2, "n1"],
    };
    for (const [what, frame] of Object.entries(cases)) {
      it(what, () => {
        expect(() => decodeNodeFrame(packr.pack(frame))).to.throw(ProtocolError);
      });
    }
  });
});
