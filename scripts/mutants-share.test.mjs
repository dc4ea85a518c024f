import { expect } from "chai";
import { SHARE_OPTION, UsageError, shareOf } from "../tests/kit/dist/index.js";
import { shareOfAll } from "./mutants.mjs";

describe("The shares of the mutants", () => {
  it("hold each mutant once, and may be empty", () => {
    const shares = ["1/3", "2/3", "3/3", "10/12", null].map((share) => shareOf([1, 2, 3, 4], share));
    expect(shares).to.deep.equal([[1, 4], [2], [3], [], [1, 2, 3, 4]]);
  });

  it("are numbered from 1 to N", () => {
    const read = (text) => SHARE_OPTION.read([text], "--share");
    for (const text of ["1/1", "7/7", "9/10"]) expect(read(text)).to.equal(text);
    for (const text of ["0/7", "8/7", "1/0", "3", "1.5/7", "1/2/3", ""])
      expect(() => read(text), text).to.throw(UsageError);
  });

  it("run for every list, and fail if any list does", async () => {
    const runs = [];
    const runList = (name, args) => {
      runs.push([name, ...args].join(" "));
      return name === "raft" ? 1 : 0;
    };
    expect(await shareOfAll(["raft", "whole"], runList, ["--jobs", "3", "--share=2/7"])).to.equal(1);
    expect(runs).to.deep.equal(["raft --share 2/7 --jobs 3", "whole --share 2/7 --jobs 3"]);
  });
});
