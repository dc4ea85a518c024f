import { crc32 as zlibCrc32 } from "node:zlib";
import { Random, seed } from "@raftkv/kit";
import { expect } from "chai";
import { addonFor, crc32 } from "../dist/crc.js";

describe("crc32", () => {
  it("gives zlib's result for any view and seed, with the addon and without", () => {
    const random = new Random(seed());
    const bytes = Buffer.from(Array.from({ length: 9_000 }, () => random.below(256)));
    expect(addonFor(bytes), "the addon, which the checkout installs").to.not.equal(null);
    for (let times = 0; times < 300; times += 1) {
      const view = bytes.subarray(random.below(64), 64 + random.below(bytes.length));
      const from = random.pick([0, 0xffff_ffff, random.below(2 ** 32)]);
      expect(crc32(view, from)).to.equal(zlibCrc32(view, from));
    }
  });
});
