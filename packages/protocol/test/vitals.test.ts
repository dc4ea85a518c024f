import { ProtocolError } from "@raftkv/protocol";
import { decodeDataMessage, encodeVitalsMessage } from "@raftkv/protocol/peer";
import type { VitalsMessage } from "@raftkv/protocol/peer";
import { expect } from "chai";

const group = 0 as VitalsMessage["group"];

describe("the messages about vitals", () => {
  for (const [hex, message] of [
    ["94000b073c", { kind: "vitalsRequest", group, poll: 7, seconds: 60 }],
    ["94000c07a27b7d", { kind: "vitalsResponse", group, poll: 7, json: "{}" }],
  ] as const) {
    it(`a ${message.kind} has the bytes that docs/internals/protocol.md describes`, () => {
      expect(Buffer.from(encodeVitalsMessage(message)).toString("hex")).to.equal(hex);
      expect(decodeDataMessage(Buffer.from(hex, "hex"))).to.deep.equal(message);
    });
  }

  it("a missing field, or one of the wrong type, throws a ProtocolError (C6)", () => {
    for (const hex of ["93000b07", "94000b07a0", "94000c073c"])
      expect(() => decodeDataMessage(Buffer.from(hex, "hex")), hex).to.throw(ProtocolError);
  });
});
