import { expect } from "chai";
import { isUnreadable, readFailure } from "../../dist/disk/level/level-failure.js";
import { findChange } from "../../dist/read/history.js";

describe("an EIO in the history (S23)", () => {
  it("stays an error that may pass, and names its file", () => {
    const getSync = (): never => {
      throw readFailure("/store/000007.ldb", Object.assign(new Error("i/o error"), { code: "EIO" }));
    };
    expect(() => findChange({ location: "/store", getSync }, "k", Buffer.from("k"), 1))
      .to.throw("000007.ldb")
      .that.satisfies(isUnreadable);
  });
});
