import { expect } from "chai";
import { decodeDataMessage, encodeSnapshotMessage } from "@raftkv/protocol/peer";
import type { SnapshotMessage } from "@raftkv/protocol/peer";
import { groupId, logIndex, term } from "raft-ts";
import { HEALING_TERM, fromWire, toWire } from "../../../dist/group/snapshot/wire.js";
import type { TransferMessage } from "../../../dist/group/snapshot/wire.js";

const TERM = term(7);

/** Each message with the bytes that released nodes expect: `[group, code, term, transfer, field…]` in MessagePack. */
const CASES: [TransferMessage, string][] = [
  [{ kind: "keepLog", term: TERM, afterIndex: logIndex(1) }, "95 01 04 07 00 01"],
  [{ kind: "size", term: TERM, bytes: 9 }, "96 01 03 07 00 09 c400"],
  [{ kind: "healRequest", term: HEALING_TERM, leastIndex: logIndex(9) }, "95 01 01 00 00 09"],
  [{ kind: "declined", term: HEALING_TERM }, "94 01 05 00 00"],
  [{ kind: "installedOther", term: TERM }, "94 01 05 07 00"],
  [{ kind: "fetch", term: TERM, transfer: 0, next: 0 }, "95 01 01 07 00 00"],
  [{ kind: "fetch", term: HEALING_TERM, transfer: 2, next: 9 }, "95 01 01 00 02 09"],
  [{ kind: "ack", term: TERM, transfer: 2, next: 0 }, "95 01 04 07 02 00"],
  [{ kind: "done", term: HEALING_TERM, transfer: 2 }, "94 01 05 00 02"],
];

describe("toWire and fromWire", () => {
  for (const [message, hex] of CASES)
    it(`translate ${message.kind} to ${hex} and back`, () => {
      const bytes = encodeSnapshotMessage({ group: groupId(1), ...toWire(message) });
      expect(bytes.toString("hex")).to.equal(hex.replaceAll(" ", ""));
      expect(fromWire(decodeDataMessage(bytes) as SnapshotMessage)).to.include(message);
    });
});
