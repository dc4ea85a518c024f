// `isDiskFull` recognizes the errors that a node survives by waiting for space (W12).
import { expect } from "chai";
import { isDiskFull } from "../../../dist/data-dir/records/durable-file.js";

describe("isDiskFull (W12)", () => {
  it("is true for a full disk and an exhausted quota, and false for a failing disk", () => {
    expect(["ENOSPC", "EDQUOT", "EIO"].filter((code) => isDiskFull({ code }))).to.deep.equal([
      "ENOSPC",
      "EDQUOT",
    ]);
  });
});
