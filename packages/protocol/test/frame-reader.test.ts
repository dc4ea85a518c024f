import { expect } from "chai";
import { Packr } from "msgpackr";
import { ProtocolError } from "@raftkv/protocol";
import { unpackArray } from "../dist/wire/frame-reader.js";

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(" ", ""), "hex");

describe("unpackArray (C6)", () => {
  /**
   * Every MessagePack format that the protocol allows, as hex and as a value. Some are wider than their value needs,
   * because other encoders write them so.
   */
  const FORMS: readonly (readonly [string, unknown])[] = [
    ["7f", 127],
    ["cc ff", 255],
    ["cd 0001", 1],
    ["ce ffffffff", 2 ** 32 - 1],
    ["cf 001fffffffffffff", 2 ** 53 - 1],
    ["ff", -1],
    ["e0", -32],
    ["d0 80", -128],
    ["d1 0100", 256],
    ["d2 80000000", -(2 ** 31)],
    ["d3 0000010000000000", 2 ** 40],
    ["d3 fffffeffffffffff", -(2 ** 40) - 1],
    ["cb 3ff8000000000000", 1.5],
    ["c0", null],
    ["c2", false],
    ["c3", true],
    ["a0", ""],
    ["a2 c3a9", "é"],
    ["d9 01 61", "a"],
    ["da 0001 62", "b"],
    ["db 00000001 63", "c"],
    ["c4 00", Buffer.alloc(0)],
    ["c5 0001 07", Buffer.of(7)],
    ["c6 00000002 0708", Buffer.of(7, 8)],
    ["90", []],
    ["dc 0001 01", [1]],
    ["dd 00000002 01 90", [1, []]],
  ];

  it("decodes each format between two other values, in a frame inside a larger buffer", () => {
    for (const [form, value] of FORMS) {
      const around = hex(`a1 93 a178 ${form} a179 a1`);
      expect(unpackArray(around.subarray(1, -1)), form).to.deep.equal(["x", value, "y"]);
    }
  });

  it("refuses each format when it is truncated, even if the buffer continues after the frame", () => {
    for (const [form] of FORMS) {
      const frame = hex(`91 ${form}`);
      for (let length = 0; length < frame.length; length += 1)
        expect(() => unpackArray(frame.subarray(0, length)), form).to.throw(ProtocolError);
    }
  });

  it("refuses maps, extension types, float 32 and the byte that is never used", () => {
    for (const token of ["80", "8f", "c1", "c7", "c8", "c9", "ca", "d4", "d5", "d6", "d7", "d8", "de", "df"])
      expect(() => unpackArray(hex(`91 ${token} ${"00".repeat(20)}`))).to.throw(
        ProtocolError,
        `byte 0x${token} at 1`,
      );
  });

  it("accepts arrays nested 16 deep, and no deeper", () => {
    expect(unpackArray(hex(`${"91".repeat(15)} 90`)).flat(16)).to.deep.equal([]);
    expect(() => unpackArray(hex(`${"91".repeat(16)} 90`))).to.throw(ProtocolError, "deeper than 16");
  });

  it("applies the limit on values to all nested arrays together", () => {
    const items = [Array.from({ length: 40 }, (_, index) => index), ["a", "b"]];
    const frame = new Packr({ useRecords: false }).pack(items);
    expect(unpackArray(frame, 44)).to.deep.equal(items);
    expect(() => unpackArray(frame, 43)).to.throw(ProtocolError, "more than 43 values");
  });
});
