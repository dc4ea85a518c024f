import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { expect } from "chai";
import { skipWithout } from "../../tests/kit/dist/index.js";
import { inTemporaryFolder, startGroup, step } from "./steps.mjs";

/** The second step interrupts its caller, as a user would. */
const INTERRUPTED_CHECK = `
import { attempt, inTemporaryFolder, interruptible, step } from "${new URL("steps.mjs", import.meta.url).href}";
process.exitCode = await interruptible(() => inTemporaryFolder(async () => {
  try {
    await attempt("first", () => step(["sh", "-c", "kill -INT $PPID; exec sleep 600"]));
    await attempt("second", () => step(["true"]));
  } finally {
    console.log(await step(["echo", "cleaned up"], { isCleanUp: true }));
  }
}));`;

describe("a step of a check", () => {
  before(function () {
    skipWithout(this, "echo", "sleep", "true");
  });

  it("fails at its time limit", async () => {
    const error = await step(["sh", "-c", "sleep 600; true"], { limitMs: 20, graceMs: 20 }).catch(
      (reason) => reason,
    );
    expect(error.message).to.contain("ended with the time limit of 20 ms");
  });

  it("is ended although its children ignore the signal and hold its pipes", async () => {
    const { child, stop, ended } = startGroup(["sh", "-c", "trap '' TERM; sleep 600 & echo; wait"], {
      graceMs: 20,
    });
    await once(child.stdout, "data");
    stop();
    expect(await ended).to.equal("SIGKILL");
  });

  it("is the last one after an interrupt, except for the cleaning up", () =>
    inTemporaryFolder((folder) => {
      const options = { env: { ...process.env, TMPDIR: folder }, encoding: "utf8" };
      const result = spawnSync(
        process.execPath,
        ["--input-type=module", "--eval", INTERRUPTED_CHECK],
        options,
      );
      expect(result).to.include({ status: 130, stdout: "first …\ncleaned up\n\n" });
      expect(readdirSync(folder)).to.deep.equal([]);
    }));
});
