import { spawnSync } from "node:child_process";
import { chmodSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { write } from "./checkout/tiny-checkout.mjs";
import { inTemporaryFolder, userEnvironment } from "./package/steps.mjs";

/** Runs `.ci/run` with an npm whose `command` is the shell code `test`, and whose other commands pass. */
function ciWith(test, command = "test") {
  return inTemporaryFolder((folder) => {
    const calls = join(folder, "calls");
    const answers = `case "$*" in "${command}") ${test} ;; "run lint") ;; *) echo "2 passed, 0 failed" ;; esac`;
    write(folder, { npm: `#!/bin/sh\necho "$*" >> "${calls}"\n${answers}\n` });
    chmodSync(join(folder, "npm"), 0o755);
    const env = { ...userEnvironment([folder]), CI: "" };
    const { status, stdout } = spawnSync(".ci/run", { env, encoding: "utf8" });
    return { status, stdout, last: stdout.trim().split("\n").at(-1), calls: readFileSync(calls, "utf8") };
  });
}

describe(".ci/run", () => {
  it("types the documented commands, and adds up their last lines", async () => {
    const result = await ciWith('echo "1 passed, 1 failed"; echo "3 skipped"; echo "10 passed, 0 failed"');
    expect(result).to.include({ status: 0, last: "15 passed, 0 failed" });
    const [first, one, other, last] = result.calls.trim().split("\n");
    expect([first, last]).to.deep.equal(["test", "run lint"]);
    expect([one, other]).to.have.members(["run test:tools -- --brief", "run check readme -- readme"]);
    expect(result.stdout).to.contain("3 skipped\n15 passed");
  });

  it("repeats the failures at its end", async () => {
    const result = await ciWith(
      'printf "failed: a\\nwhy\\n\\nfailed: b\\nwhy not\\n\\n1 passed, 2 failed\\n"; exit 1',
    );
    expect(result).to.include({ status: 1, last: "6 passed, 2 failed" });
    expect(result.stdout.split("npm run lint")[1]).to.match(/failed: a\nwhy\n+failed: b\nwhy not\n/);
  });

  it("fails if either of the two commands that run side by side fails", async () => {
    for (const command of ["run test:tools -- --brief", "run check readme -- readme"]) {
      const result = await ciWith('printf "failed: a\\nwhy\\n\\n1 passed, 1 failed\\n"; exit 1', command);
      expect(result, command).to.include({ status: 1, last: "6 passed, 1 failed" });
    }
  });

  it("runs no further command after a signal, and fails", async () => {
    for (const signal of ["INT", "TERM", "HUP"]) {
      const result = await ciWith(`kill -${signal} $PPID; exec sleep 600`);
      expect(result).to.include({ status: 1, last: "0 passed, 2 failed", calls: "test\n" });
    }
  });

  it("fails for a command that ends badly or counts nothing, whatever it printed", async () => {
    for (const test of ['echo "0 passed, 0 failed"', "true", 'echo "1 passed, 0 failed"; exit 3']) {
      const { status, last } = await ciWith(test);
      expect([status, last.split(", ")[1]], test).to.deep.equal([1, "1 failed"]);
    }
  });
});
