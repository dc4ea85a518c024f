import { expect } from "chai";
import { WORDING } from "../dist/wording.js";

// Released versions recognize some errors by their message text, so these phrases must not change.
describe("WORDING", () => {
  it("has the words that released versions send and match", () => {
    expect(WORDING).to.deep.equal({
      tooManyClients: "too many clients",
      witness: "it is a witness",
      rangeDeleteLimit: "rangeDeleteKeysMax",
      ttlLimit: "(ttlMsMax)",
      compactedRevision: /^revision \d+ is compacted/,
    });
  });
});
