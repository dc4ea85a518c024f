import { expect } from "chai";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { RunMark } from "../../../dist/group/healing/run-mark.js";
import { scratchDirectory } from "../../support/scratch-directory.js";
import { SILENT } from "../../support/silent-logger.js";

// `RunMark` keeps a file named "running" while the node runs, by which the next start detects a crash.
describe("RunMark", () => {
  const directory = scratchDirectory();

  for (const isClean of [true, false])
    it(isClean ? "removes its file at a clean stop" : "leaves its file after a failure", async () => {
      const mark = new RunMark(directory.path);
      await mark.begin(SILENT);
      mark.end({ isClean });
      expect(readdirSync(directory.path)).to.deep.equal(isClean ? [] : ["running"]);
    });

  it("throws if it cannot write for another reason than a full disk", () => {
    expect(() => new RunMark(join(directory.path, "missing")).beginUnopened()).to.throw("ENOENT");
  });
});
