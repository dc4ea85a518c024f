import { spawnSync } from "node:child_process";
import { chmodSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { write } from "./checkout/tiny-checkout.mjs";
import { inTemporaryFolder, userEnvironment } from "./package/steps.mjs";

/** Runs `.ci/run` with an npm whose `npm test` is the shell code `test`, and whose other commands pass. */
function ciWith(test, ...args) {
  return inTemporaryFolder((folder) => {
    const calls = join(folder, "calls");
    write(folder, {
      calls: "",
      npm: `#!/bin/sh\necho "$*" >> "${calls}"\n[ "$*" = test ] || exit 0\n${test}\n`,
    });
    chmodSync(join(folder, "npm"), 0o755);
    const env = { ...userEnvironment([folder]), CI: "" };
    const { status, stdout } = spawnSync(".ci/run", args, { env, encoding: "utf8" });
    return { status, stdout, last: stdout.trim().split("\n").at(-1), calls: readFileSync(calls, "utf8") };
  });
}

const counting = (totals) => `echo '${JSON.stringify(totals)}' > "$RAFTKV_TEST_TOTALS"`;

describe(".ci/run", () => {
  it("types the documented commands, adds up their totals, and repeats the failures at its end", async () => {
    const result = await ciWith(
      `${counting({ passed: 10, skipped: 3, failed: [{ title: "a", error: "why" }] })}; exit 1`,
    );
    expect(result).to.include({
      status: 1,
      last: "13 passed, 1 failed",
      calls: "test\nrun lint\nrun docs\nrun test:ci\n",
    });
    expect(result.stdout).to.match(/test:ci[^]*failed: a\nwhy\n+3 skipped/);
  });

  it("runs only the part that is named, and refuses an unknown one", async () => {
    expect(await ciWith("", "lint")).to.include({
      status: 0,
      last: "1 passed, 0 failed",
      calls: "run lint\n",
    });
    expect(await ciWith("", "long", "--share", "2/4")).to.include({
      calls: "run test:long -- --share 2/4\n",
    });
    expect(await ciWith("", "check", "crash")).to.include({ calls: "run check -- crash\n" });
    for (const wrong of [
      ["lnit"],
      ["lint", "tests"],
      ["long", "-h"],
      ["check"],
      ["check", "crash", "--help"],
    ])
      expect(await ciWith("", ...wrong)).to.include({ status: 1, calls: "" });
  });

  it("runs no further command after a signal, and fails", async () => {
    const result = await ciWith("kill -TERM $PPID; exec sleep 600");
    expect(result).to.include({ status: 1, last: "0 passed, 2 failed", calls: "test\n" });
  });

  it("fails for a command that ends badly, whatever it counted", async () => {
    const result = await ciWith(`${counting({ passed: 1, failed: [] })}; exit 3`);
    expect(result).to.include({ status: 1, last: "4 passed, 1 failed" });
  });
});
