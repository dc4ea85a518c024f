import { ProtocolError, withHead } from "@raftkv/protocol";
import { decodePeerFrame, encodePeerFrame, peerMessageToWire } from "@raftkv/protocol/peer";
import type { PeerMessage } from "@raftkv/protocol/peer";
import { expect } from "chai";
import { groupId, logIndex, serverId, term } from "raft-ts";
import { encodePeerFrameUncopied } from "../dist/peer/messages.js";

const ends = { from: serverId("a"), to: serverId("b") };
const common = { ...ends, term: term(3) };
const large = logIndex(2 ** 40);

const heartbeat: PeerMessage = { kind: "heartbeatResponse", ...common, readRound: 1, sentMicros: 2 ** 40 };
/** The messages that are exchanged for every batch. */
const usual: readonly PeerMessage[] = [
  {
    kind: "appendRequest",
    ...common,
    prevLogIndex: large,
    prevLogTerm: term(2),
    commitIndex: logIndex(300),
    entries: Buffer.from("entries"),
  },
  {
    kind: "appendResponse",
    ...common,
    success: true,
    prevLogIndex: logIndex(7),
    matchIndex: large,
    hintIndex: logIndex(0),
    hintTerm: term(0),
  },
  { kind: "commitNotice", ...common, commitIndex: large },
];

function frameOf(...messages: readonly PeerMessage[]): Buffer {
  return encodePeerFrame(groupId(9), messages.map(peerMessageToWire));
}

describe("decodePeerFrame", () => {
  it("returns the messages that were encoded, alone or beside another", () => {
    for (const message of usual) {
      expect(decodePeerFrame(frameOf(message), ends)).to.deep.equal({ group: 9, messages: [message] });
      const both = [message, heartbeat];
      expect(decodePeerFrame(frameOf(...both), ends)).to.deep.equal({
        group: 9,
        messages: both,
      });
    }
  });

  it("refuses a truncated frame, trailing bytes, and a field of the wrong type (C6)", () => {
    for (const message of usual) {
      const frame = frameOf(message);
      for (let to = 0; to < frame.length; to += 1)
        expect(() => decodePeerFrame(frame.subarray(0, to), ends)).to.throw(ProtocolError);
      expect(() => decodePeerFrame(Buffer.concat([frame, Buffer.from([0])]), ends)).to.throw(ProtocolError);
      const wire = peerMessageToWire(message);
      for (let at = 1; at < wire.length; at += 1)
        expect(() => decodePeerFrame(encodePeerFrame(groupId(9), [wire.with(at, "x")]), ends)).to.throw(
          ProtocolError,
        );
    }
  });
});

describe("encodePeerFrameUncopied", () => {
  const append = (bytes: number): PeerMessage =>
    ({ ...usual[0], entries: Buffer.alloc(bytes, `${bytes}`) }) as PeerMessage;

  it("sends the same bytes as a copied frame, and leaves only large entries at the end in their buffer", () => {
    const cases: [messages: PeerMessage[], isUncopied: boolean][] = [
      [[], false],
      [[append(65_535)], false],
      [[append(65_536)], true],
      [[heartbeat, append(9_000), append(300_000)], true],
      [[append(300_000), heartbeat], false],
    ];
    for (const [messages, isUncopied] of cases) {
      const wire = messages.map(peerMessageToWire);
      const frame = encodePeerFrameUncopied(groupId(9), wire);
      expect(frame.tail).to.equal(isUncopied ? wire.at(-1)?.at(-1) : undefined);
      const sent = Buffer.concat([withHead(frame, true), frame.tail ?? Buffer.alloc(0)]);
      expect(sent.equals(withHead(encodePeerFrame(groupId(9), wire), true))).to.equal(true);
    }
  });

  it("keeps each head whole, wherever in the shared buffer it falls", () => {
    const wire = [peerMessageToWire(append(65_536))];
    const head = Buffer.from(encodePeerFrame(groupId(9), wire).subarray(0, -65_536));
    const frames = Array.from({ length: 40_000 }, (_, at) => {
      if (at % 1_000 === 0) frameOf(append(at / 1_000));
      return encodePeerFrameUncopied(groupId(9), wire);
    });
    for (const frame of frames) withHead(frame, true);
    expect(frames.filter((frame) => !frame.equals(head))).to.deep.equal([]);
  });
});
