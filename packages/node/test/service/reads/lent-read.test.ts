// In the older interface for protocols, a read checks the leader lease and replies by itself. Its `run` returns the
// size of the reply, or null to be repeated. The adapter expresses that outcome through the read's permit.
import { expect } from "chai";
import { adaptLentRead } from "../../../dist/service/reads/lent-read.js";
import { soleLeader } from "../../support/sole-leader.js";

describe("adaptLentRead", () => {
  const leader = soleLeader();

  for (const [bytes, hasReplied] of [
    [7, true],
    [0, true],
    [null, false],
  ] as const)
    it(`${hasReplied ? "never repeats" : "repeats"} a read that returns ${bytes}, whatever the lease says`, async () => {
      for (const isAsync of [false, true]) {
        const context = { countScanStep() {}, isWanted: () => true, permit: { isValid: () => !hasReplied } };
        const read = adaptLentRead({
          linearizable: true,
          deadlineMs: 0,
          isLarge: false,
          refused() {},
          run: () => (isAsync ? Promise.resolve(bytes) : bytes),
        });
        const result = read.run(leader(), context);
        expect(isAsync ? await result : result).to.equal(bytes ?? 0);
        expect(context.permit.isValid()).to.equal(hasReplied);
      }
    });
});
