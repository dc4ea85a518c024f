import { execFile } from "node:child_process";
import { readdirSync } from "node:fs";
import { expect } from "chai";
import { PATIENTLY } from "../support/captured.js";
import { commandsOnOneNode } from "../support/one-node-commands.js";
import { RAFTKV } from "../support/process.js";

describe("a backup through pipes", () => {
  const { cwd, env, must, run } = commandsOnOneNode();

  /** Runs a script in which `raftkv` is the command. TMPDIR is the test's folder, so leftover files are noticed. */
  const bash = (script: string): Promise<{ out: string; err: string }> =>
    new Promise((resolve) => {
      const args = ["-c", `command=("$@"); raftkv() { "\${command[@]}" "$@"; }; ${script}`, "bash"];
      const options = { cwd: cwd(), env: { ...process.env, ...env(), TMPDIR: cwd() } };
      execFile("bash", [...args, process.execPath, ...RAFTKV], options, (_, out, err) =>
        resolve({ out, err }),
      );
    });
  const SAVE = `raftkv snapshot save ${PATIENTLY}`;

  it("says so if it holds no keys", async () => {
    const { code, err, out } = await run(["snapshot", "save", "-", PATIENTLY]);
    expect([code, err.includes("holds no keys")]).to.deep.equal([0, true]);
    expect((await run(["snapshot", "inspect", "-"], { input: out })).err).to.include("holds no keys");
  });

  for (const script of [
    `${SAVE} - | raftkv snapshot inspect -`,
    `${SAVE} /dev/stdout --json | gzip | raftkv snapshot inspect /dev/stdin`,
    `raftkv snapshot inspect <(${SAVE} -)`,
    `{ ${SAVE} >(raftkv snapshot inspect - >&3) >&2; } 3>&1`,
    `mkfifo pipe; ${SAVE} pipe >&2 & raftkv snapshot inspect pipe; wait; rm pipe`,
  ])
    it(`arrives whole, and leaves no file: ${script} @long`, async () => {
      await must("kv put large -", { input: Buffer.alloc(900_000, "x") });
      const { err, out } = await bash(script);
      expect(out, err).to.match(/^sound /);
      expect(readdirSync(cwd()).filter((name) => !name.includes("cache"))).to.deep.equal([]);
    });

  it("fails if the reader goes away", async () => {
    await must("kv put large -", { input: Buffer.alloc(900_000, "x") });
    for (const line of [`${SAVE} -`, `raftkv export ${PATIENTLY}`]) {
      const { err, out } = await bash(`${line} | head -c 9 > /dev/null; echo "\${PIPESTATUS[0]}"`);
      expect([out, err.includes("EPIPE")], err).to.deep.equal(["5\n", true]);
    }
  });

  it("is not written to a terminal", async () => {
    const { code, err, out } = await run(["snapshot", "save", "-"], { isTTY: true });
    expect([code, out.length, err.includes("terminal")]).to.deep.equal([2, 0, true]);
  });
});
