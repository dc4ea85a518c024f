import { byTier, seed } from "@raftkv/kit";
import { runHistories } from "./histories/run.js";

/** More of them: npm run check histories -- --runs 3000 */
const RUNS = byTier(5, 25);

describe("Any history of state machines", () => {
  it("F1, F2, F3, F5, F7, F8, F9, F13 to F16, S5: has the model's results and contents, however it is split, killed and reopened, and one hash", async () => {
    await runHistories({
      runs: RUNS,
      seed: seed(),
      path: null,
      // Shrinking takes many minutes, so it is left to the line that the failure prints.
      shrink: false,
      onRun: () => undefined,
    });
  });
});
