import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { fstatSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { promisify } from "node:util";
import { temporaryDirectory, until } from "@raftkv/kit";
import { expect } from "chai";
import { FileTap } from "../../dist/commands/chaos/file-tap.js";
import { PipeTap, isBehind } from "../../dist/commands/chaos/pipe-tap.js";
import { onlyOnLinux } from "../support/chaos.js";
import { hasTerminals } from "../support/log-readers.js";
import { RAFTKV } from "../support/process.js";

const MIB = 1024 * 1024;
const CHAOS = [process.execPath, ...RAFTKV, "chaos"].map((word) => `'${word}'`).join(" ");

/** Runs a line of the shell, and returns a function that reads the files which it has written. */
async function filesOf(line: string, env: Record<string, string>): Promise<(name: string) => string> {
  const cwd = temporaryDirectory();
  await promisify(execFile)("sh", ["-c", `${line}; true`], { cwd, env: { ...process.env, ...env } });
  return (name) => readFileSync(join(cwd, name), "utf8");
}

describe("the output of a program under raftkv chaos", () => {
  onlyOnLinux();

  it("goes to its file with --report too, and the page has only the program's lines", async () => {
    const PROGRAM = "[ -f /dev/stdout ] && echo a file; echo last >&2";
    const read = await filesOf(`${CHAOS} --report page -- sh -c "$PROGRAM" >log 2>&1`, { PROGRAM });
    expect(read("log")).to.include("run 1 began\na file\nlast\n");
    const lines = [...read("page").matchAll(/<div class="output">.*? output (.*?)</g)];
    expect(lines.map(([, line]) => line)).to.deep.equal(["a file", "last"]);
  });

  it("reaches its file through a pipe if it is a service, so that /dev/stderr does not empty the file", async () => {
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

  it("is taken from a full pipe while raftkv is busy", async () => {
    const lines: string[] = [];
    const tap = new PipeTap(temporaryDirectory(), new PassThrough().resume(), (line) => lines.push(line));
    // These lines are half as long again as a pipe.
    spawnSync("seq", ["18000"], { stdio: ["ignore", tap.fd] });
    await tap.finish();
    await until("the pipe has ended", () => !tap.isOpen);
    expect([lines.length, lines.at(-1)]).to.deep.equal([18_000, "18000"]);
  });

  it("waits for a slow reader in bounded memory, and loses nothing", async () => {
    const into = new PassThrough();
    const tap = new PipeTap(temporaryDirectory(), into, () => undefined);
    const writer = spawn("head", ["-c", String(32 * MIB), "/dev/zero"], { stdio: ["ignore", tap.fd] });
    const ended = once(writer, "exit");
    await until("the reader is behind", () => isBehind(into));
    let [bytes, backlog] = [0, 0];
    const reading = setInterval(() => {
      backlog = Math.max(backlog, into.writableLength);
      bytes += (into.read() as Buffer | null)?.length ?? 0;
    }, 1);
    await ended;
    await tap.finish();
    await until("all has arrived", () => bytes === 32 * MIB).finally(() => clearInterval(reading));
    expect(backlog).to.be.below(9 * MIB);
  });

  it("does not fill the disk if it goes nowhere", async () => {
    const lines: string[] = [];
    const tap = FileTap.scratch(temporaryDirectory(), (line) => lines.push(line));
    writeSync(tap.fd, `${"x".repeat(9 * MIB)}\none\n`);
    await until("the file is emptied", () => fstatSync(tap.fd).size === 0);
    writeSync(tap.fd, "two");
    tap.finish();
    expect(lines.slice(1)).to.deep.equal(["one", "two"]);
  });
});
