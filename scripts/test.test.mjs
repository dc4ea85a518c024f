import { expect } from "chai";
import { manifestOf, packageFolders } from "./install.mjs";
import { testFiles } from "./suite/files.mjs";
import { inPackage, mochaArguments, test } from "./test.mjs";

describe("npm test", () => {
  it("runs everything when no file is named, whatever options of mocha are", () => {
    const everything = mochaArguments([]);
    expect(everything).to.deep.equal(testFiles());
    expect(mochaArguments(["--grep", "W3/W4"])).to.deep.equal(["--grep", "W3/W4", ...everything]);
    expect(mochaArguments(["--bail"])).to.deep.equal(["--bail", ...everything]);
  });

  it("runs the named files, and nothing else", () => {
    for (const args of [["scripts/test.test.mjs", "--bail"], ["packages/raft/test/**/*.test.ts"]])
      expect(mochaArguments(args)).to.deep.equal(args);
  });

  it("ends with 2 for a file that is not there, instead of running everything", async () => {
    expect(() => mochaArguments(["--bail", "packages/raft/test/nope.test.ts"])).to.throw(
      "there is no file packages/raft/test/nope.test.ts",
    );
    expect(await test(["quick"], ["nope.test.ts"])).to.equal(2);
    expect(() => mochaArguments(["usage"])).to.throw('"usage" names no file: give a path');
    expect(await test(["quick"], ["usage"])).to.equal(2);
  });

  it("ends with 2 for a share that is misspelt, empty or impossible, or that comes with a file", async () => {
    for (const args of [
      ["--share"],
      ["--share=5/4"],
      ["--shard=1/4"],
      ["--share=9999/9999"],
      ["--share", "1/4", "scripts/test.test.mjs"],
    ])
      expect(await test(["long"], args), args.join(" ")).to.equal(2);
  });
});

describe("pnpm -r test", () => {
  const folders = packageFolders().filter((folder) => folder !== ".");

  it("finds its scripts in every package", () => {
    for (const folder of folders) expect(manifestOf(folder).scripts, folder).to.include.keys("build", "test");
  });

  it("counts a path from the package, and searches only that package for a title", () => {
    const needed = (...args) => inPackage("tests/checker", args);
    expect(needed("test/set.test.ts", "-g", "a/b")).to.deep.equal([
      "tests/checker/test/set.test.ts",
      "-g",
      "a/b",
    ]);
    expect(needed("-g", "a")).to.include("tests/checker/dist-test/set.test.js");
    expect(needed("-g", "a").filter((word) => !word.startsWith("tests/checker/"))).to.deep.equal(["-g", "a"]);
  });
});
