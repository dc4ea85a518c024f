import { expect } from "chai";
import { allMisfits } from "./mutants-fit.mjs";

describe("The lists of mutants", () => {
  it("all apply to the source, and name only tests that exist", async () => {
    expect((await allMisfits()).problems).to.deep.equal([]);
  });
});
