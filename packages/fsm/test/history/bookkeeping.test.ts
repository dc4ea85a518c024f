import { expect } from "chai";
import { isOfLock } from "../../dist/history/bookkeeping.js";
import { keyHistory } from "../support/key-history.js";

describe("isOfLock", () => {
  it("recognizes a key that is named after the lease that it was created with and last had", () => {
    // A script lists one key's changes at revisions 1, 2, 3 and so on. "ann=1@7" means that Ann writes the value 1 with
    // lease 7, and "ann=" that she deletes the key. Lease 31 is 1f in hexadecimal.
    for (const [key, script, isLock] of [
      ["a/1f", "ann=1@31", true],
      ["a/001f", "ann=1@31 ann=", true],
      ["a1f", "ann=1@31", false],
      ["a/0", "ann=1", false],
      ["a/1f", "ann=1@30", false],
      ["a/1f", "ann=1 ann=1@31", false],
      ["a/1f", "ann=1@31 ann=1 ann=", false],
    ] as const) {
      const { latest, past } = keyHistory(script, { key });
      expect(isOfLock(past, latest), `${key}: ${script}`).to.equal(isLock);
    }
  });
});
