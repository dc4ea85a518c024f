import { expect } from "chai";
import { Progress } from "../../../dist/queue/worker/progress.js";

// `Progress` stores the latest progress that a running job reports, in a key of its own.

// Fakes one attempt at a job. `steps` records its writes and error reports. With `fails`, each put throws. With
// `isAborted`, the worker's epoch (its time under one lease) has ended.
function attempt({ isAborted = false, fails = false } = {}) {
  const steps: string[] = [];
  const epoch = {
    lease: 1,
    signal: { aborted: isAborted },
    context: { layout: { progress: "progress/" } },
    report: () => steps.push("report"),
    batcher: { commit: async () => steps.push("delete") },
  };
  const job = {
    entry: { version: 1 },
    async ifUnchanged() {
      steps.push("put");
      if (fails) throw new Error("down");
    },
  };
  return { progress: new Progress(epoch as never, job as never), steps };
}

describe("Progress", () => {
  it("takes up to 1,024 bytes, holds back a second report, and deletes its key at the end", async () => {
    const { progress, steps } = attempt();
    // The value is stored as JSON, whose quotes add two bytes.
    expect(() => progress.set("x".repeat(1_023))).to.throw("1025 bytes");
    progress.set("x".repeat(1_022));
    progress.set(2);
    await progress.close();
    expect(steps).to.deep.equal(["put", "delete"]);
  });

  it("reports a failed write unless the worker's epoch has ended", async () => {
    for (const isAborted of [false, true]) {
      const { progress, steps } = attempt({ isAborted, fails: true });
      progress.set(1);
      await progress.close();
      expect(steps.includes("report")).to.equal(!isAborted);
    }
  });
});
