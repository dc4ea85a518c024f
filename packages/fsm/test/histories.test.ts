// A property test: two replicas apply one random log, each with its own batching, crashes and snapshots (histories/).

import { byTier, seed } from "@raftkv/kit";
import { runHistories } from "./histories/run.js";

/** To run more: npm run check histories -- --runs 3000 */
const RUNS = byTier(5, 25);

describe("StateMachine in a random history", () => {
  it("F1, F2, F3, F5, F7, F8, F9, F13 to F16, S5: matches the model and the other replica", async () => {
    await runHistories({
      runs: RUNS,
      seed: seed(),
      path: null,
      // Shrinking takes many minutes, so it is left to the replay command that a failure prints.
      shrink: false,
      onRun: () => undefined,
    });
  });
});
