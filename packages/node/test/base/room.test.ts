// Members tell each other of their free disk space in pings, which can also carry other things.
import { expect } from "chai";
import { ROOM, decodeRoomPing, encodeRoomPing } from "../../dist/base/room.js";

describe("decodeRoomPing", () => {
  it("reads a report, and ignores a ping of any other length", () => {
    const report = { room: ROOM.deletes, headroomBytes: -5, storeBytes: 7 };
    expect(decodeRoomPing(encodeRoomPing(report))).to.deep.equal(report);
    for (const length of [0, 16, 18]) expect(decodeRoomPing(Buffer.alloc(length))).to.equal(null);
  });
});
