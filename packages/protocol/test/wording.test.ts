import { expect } from "chai";
import { WORDING } from "../dist/wording.js";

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
