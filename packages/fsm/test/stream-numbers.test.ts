import { expect } from "chai";
import { removeDirectories } from "./support/machine.js";
import { append, change, chunksOf, create, upgradedLog } from "./support/streams.js";
import type { TestLog } from "./support/log.js";

describe("Single appends", () => {
  let log: TestLog;
  beforeEach(async () => (log = await upgradedLog()));
  afterEach(async () => {
    await log.close();
    await removeDirectories();
  });

  it("F7: get keys with their numbers where the lower eight digits run over", async () => {
    for (const startSeq of [10 ** 8 - 1, 45_000_000 * 10 ** 8 - 1]) {
      const name = `from ${startSeq}`;
      await log.apply(create(name, {}, startSeq));
      for (const body of ["a", "b"]) await log.apply(append(name, [body]));
      expect(await chunksOf(log, name)).to.deep.equal([`${startSeq}:a`, `${startSeq + 1}:b`]);
    }
  });

  it("F7: go to their own stream among similar names, and to the new one of a name that was deleted", async () => {
    for (const name of ["ab", "bb", "ab", "abb", "ab"]) await log.apply(append(name, [name]));
    expect(await chunksOf(log, "ab")).to.deep.equal(["0:ab", "1:ab", "2:ab"]);
    await log.apply(change("ab", { kind: "delete" }));
    for (const body of ["x", "y"]) await log.apply(append("ab", [body]));
    expect(await chunksOf(log, "ab")).to.deep.equal(["0:x", "1:y"]);
  });
});
