import { expect } from "chai";
import { decodeReason } from "../../dist/peer/reason.js";

const [A, B] = ["a".repeat(32), "b".repeat(32)];

describe("decodeReason", () => {
  it("finds the facts in the refusals that released versions send", () => {
    for (const [code, message, cause, otherClusterId] of [
      ["WRONG_NODE", "another n3 has answered at its recorded address", "otherRun", null],
      [
        "WRONG_NODE",
        "another n3 has answered at its recorded address, so this one runs from a copy: stop it, or stop the other and restart this one",
        "clone",
        null,
      ],
      ["WRONG_NODE", "it first asks who answers at the address of n3", null, null],
      [
        "WRONG_CLUSTER",
        "n1 founds no cluster before it has settled what its backup holds",
        "backupHold",
        null,
      ],
      ["WRONG_CLUSTER", `n1 belongs to cluster ${A}, but n3 belongs to ${B}`, null, A],
      [
        "RECOVERED",
        `n1 belongs to cluster ${A}, but n3 belongs to ${B}, which was recovered: stop n3, and run \`raftkv recover --rejoin ${A}\` with its settings`,
        null,
        A,
      ],
      ["WRONG_CLUSTER", `n1 joins only cluster ${A} (--cluster-id), and n3 belongs to ${B}`, null, null],
    ] as const)
      expect(decodeReason({ code, message })).to.deep.equal({ code, message, cause, otherClusterId });
  });
});
