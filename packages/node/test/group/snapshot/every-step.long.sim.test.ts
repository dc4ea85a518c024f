import { expect } from "chai";
import { INTERRUPTIONS, dropConnections, interrupted, loseStore } from "../../support/interruptions.js";

/** A transfer has at least this many steps. */
const STEPS_MIN = 5;

/** Interrupts a new transfer at each step in turn, and checks that it resumes instead of starting over. */
async function expectResumesAtEveryStep(interruptAt: (step: number) => Promise<string>): Promise<void> {
  for (let step = 0; ; step += 1) {
    const outcome = await interruptAt(step);
    if (outcome === "had ended" && step >= STEPS_MIN) return;
    expect(outcome, `at step ${step}`).to.equal("went on");
  }
}

describe("a snapshot that is interrupted at any one of its steps", () => {
  for (const [what, interrupt] of Object.entries(INTERRUPTIONS))
    it(`R23: goes on after ${what}`, () => expectResumesAtEveryStep((step) => interrupted(step, interrupt)));

  it("R26: goes on healing a store after a dropped connection", () =>
    expectResumesAtEveryStep((step) => interrupted(step, dropConnections, loseStore)));
});
