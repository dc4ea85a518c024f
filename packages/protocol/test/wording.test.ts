import { expect } from "chai";
import { WORDING } from "../dist/wording.js";

// Released versions recognize some errors by their message text, so these phrases must not change.
describe("WORDING", () => {
  it("has the words that released versions send and match", () => {
    expect(WORDING).to.deep.equal({
      tooManyClients: "too many clients",
      witness: "it is a witness",
      certificateRefused: "Certificate Refused: ",
      tooManyConnections: "Too Many Connections",
      tooManyRequests: "too many HTTP requests",
      neverFits: ". It would not even fit an empty prefix",
      otherRun: "has answered at its recorded address",
      runsFromCopy: "so this one runs from a copy",
      backupHold: "founds no cluster before it has settled what its backup holds",
      otherCluster: /^\S+ belongs to cluster ([\da-f]{32}), but /,
      rangeDeleteLimit: "rangeDeleteKeysMax",
      ttlLimit: "(ttlMsMax)",
      compactedRevision: /^revision \d+ is compacted/,
    });
  });
});
