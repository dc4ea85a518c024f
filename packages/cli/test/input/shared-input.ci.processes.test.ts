import { execFile } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { skipFor } from "@raftkv/kit";
import { expect } from "chai";
import { commandsOnOneNode } from "../support/one-node-commands.js";

const BIN = fileURLToPath(new URL("../../bin/raftkv.cjs", import.meta.url));
const O_NONBLOCK = 0o4000;

describe("a command whose standard input is a pipe", () => {
  const { cwd, env, must } = commandsOnOneNode();

  async function shell(script: string): Promise<string> {
    const options = { cwd: cwd(), env: { ...process.env, ...env(), NODE: process.execPath, BIN } };
    const all = `raftkv() { "$NODE" "$BIN" "$@"; }; ${script}`;
    return (await promisify(execFile)("sh", ["-c", all], options)).stdout;
  }

  it("leaves the pipe blocking for those who share it, if it does not read it", async function () {
    if (!existsSync("/proc/self/fdinfo/0")) skipFor(this, "there is no /proc");
    // Node.js restores the flags as it exits, so they are read just before.
    const hook = `process.on("exit", () => console.log(require("fs").readFileSync("/proc/self/fdinfo/0", "utf8")))`;
    writeFileSync(join(cwd(), "hook.cjs"), hook);
    for (const line of ["kv put a 1", "snapshot save -"]) {
      const out = await shell(`echo | NODE_OPTIONS="-r ./hook.cjs" raftkv ${line} | tail -n 6`);
      expect(Number.parseInt(/flags:\s(\d+)/.exec(out)?.[1] ?? "4000", 8) & O_NONBLOCK, line).to.equal(0);
    }
  });

  it("tells it from a file, for which `stream append` does not wait out an outage", async () => {
    const module = new URL("../../dist/input/files/standard-input.js", import.meta.url);
    const program = `import("${module.href}").then((m) => console.log(m.standardInput() instanceof fs.ReadStream))`;
    const node = `"$NODE" -e '${program}'`;
    expect(await shell(`echo | ${node}; ${node} <"$BIN"`)).to.equal("false\ntrue\n");
  });

  it("reads it if it is told to, and passes it on to the job of a lock", async () => {
    expect(
      await shell("printf piped | raftkv kv put k - >/dev/null; echo job | raftkv lock l -- cat"),
    ).to.equal("job\n");
    expect(await must("kv get k")).to.match(/^piped/);
  });
});
