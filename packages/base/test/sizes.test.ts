import { formatSize, parseSize } from "@raftkv/base";
import { expect } from "chai";

describe("sizes", () => {
  it("are read with decimal and binary units, but not with an ambiguous one", () => {
    const texts = ["100", "2MB", "1.5MiB", "4 kib", "1G", "1,5MiB", "-1", ""];
    expect(texts.map(parseSize)).to.deep.equal([100, 2_000_000, 1_572_864, 4_096, NaN, NaN, NaN, NaN]);
  });

  it("are shown in the unit that needs at most three digits", () => {
    const sizes = [0, 999, 1_000, 1_572_864, 300 * 2 ** 30];
    expect(sizes.map(formatSize)).to.deep.equal(["0 B", "999 B", "1.0 KiB", "1.5 MiB", "300 GiB"]);
  });
});
