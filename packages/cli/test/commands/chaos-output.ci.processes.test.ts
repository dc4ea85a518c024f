import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { temporaryDirectory } from "@raftkv/kit";
import { expect } from "chai";
import { onlyOnLinux } from "../support/chaos.js";
import { hasTerminals } from "../support/log-readers.js";
import { RAFTKV } from "../support/process.js";

const CHAOS = [process.execPath, ...RAFTKV, "chaos"].map((word) => `'${word}'`).join(" ");

/** Runs a line of the shell, and returns a function that reads the files which it has written. */
async function filesOf(line: string, env: Record<string, string>): Promise<(name: string) => string> {
  const cwd = temporaryDirectory();
  await promisify(execFile)("sh", ["-c", `${line}; true`], { cwd, env: { ...process.env, ...env } });
  return (name) => readFileSync(join(cwd, name), "utf8");
}

describe("the output of a program under raftkv chaos", () => {
  onlyOnLinux();

  it("does not empty its file by /dev/stderr with --report, and the page has only the program's lines", async () => {
    const PROGRAM = "echo one; echo two >/dev/stderr";
    const read = await filesOf(`${CHAOS} --report page -- sh -c "$PROGRAM" >log 2>&1`, { PROGRAM });
    expect(read("log")).to.match(/^seed .*run 1 began\none\ntwo\n/s);
    const lines = [...read("page").matchAll(/<div class="output">.*? output (.*?)</g)];
    expect(lines.map(([, line]) => line)).to.deep.equal(["one", "two"]);
  });

  it("does not empty its file by /dev/stderr if it is a service", async () => {
    // The exit code 127 ends the test at once.
    const PROGRAM = "echo one; echo two >/dev/stderr; exit 127";
    const read = await filesOf(`${CHAOS} --check true -- sh -c "$PROGRAM" >log 2>&1`, { PROGRAM });
    expect(read("log")).to.match(/^seed .*run 1 began\none\ntwo\n/s);
  });

  it("keeps its terminal, and with --report loses no line to /dev/stderr @long", async function () {
    if (!hasTerminals()) this.skip();
    const PROGRAM = "[ -t 1 ] && echo terminal; echo one >/dev/stderr; echo two >/dev/stderr";
    const LINE = `${CHAOS} -- sh -c "$PROGRAM"; ${CHAOS} --report page -- sh -c "$PROGRAM"`;
    const read = await filesOf('script -qc "$LINE" /dev/null </dev/null >log', {
      LINE,
      PROGRAM,
      SHELL: "/bin/sh",
    });
    expect(
      read("log")
        .match(/^(terminal|one|two)\b/gm)
        ?.join(),
    ).to.equal("terminal,one,two,one,two");
  });
});
