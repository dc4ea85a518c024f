import { ProtocolError, decodePeerFrame, encodePeerFrame, peerMessageToWire } from "@raftkv/protocol";
import type { PeerMessage } from "@raftkv/protocol";
import { expect } from "chai";
import { groupId, logIndex, serverId, term } from "raft-ts";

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
