import { DEFAULT_LIMITS } from "@raftkv/protocol";
import { expect } from "chai";
import { appendBytesFault, bytesFault, rangeFault } from "../../dist/calls/call.js";

describe("the client's checks of sizes (C7)", () => {
  const limits = DEFAULT_LIMITS;
  const one = new Uint8Array(1);
  const CHECKS: [string, number, (bytes: Uint8Array) => { code: string } | null][] = [
    ["a key", limits.keyBytes, (key) => bytesFault(key, one, limits)],
    ["a value", limits.valueBytes, (value) => bytesFault(one, value, limits)],
    ["a range's start", limits.keyBytes + 1, (start) => rangeFault({ start, end: null }, limits)],
    ["a range's end", limits.keyBytes + 1, (end) => rangeFault({ start: one, end }, limits)],
    ["an append", limits.append.bytes, (records) => appendBytesFault(records, limits)],
  ];
  for (const [what, limit, check] of CHECKS) {
    it(`pass ${what} of exactly the limit, and refuse one byte more`, () => {
      expect([limit, limit + 1].map((size) => check(new Uint8Array(size))?.code)).to.deep.equal([
        undefined,
        "TOO_LARGE",
      ]);
    });
  }
});
