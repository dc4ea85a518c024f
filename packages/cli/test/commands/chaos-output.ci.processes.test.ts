import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  constants,
  createWriteStream,
  existsSync,
  fstatSync,
  openSync,
  readFileSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { promisify } from "node:util";
import { temporaryDirectory, until } from "@raftkv/kit";
import { expect } from "chai";
import { FileTap, PipeTap, isBehind } from "@raftkv/chaos";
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

  it("is taken from a full pipe while raftkv is busy", async () => {
    const lines: string[] = [];
    const tap = new PipeTap(temporaryDirectory(), new PassThrough().resume(), (line) => lines.push(line));
    // These lines are half as long again as a pipe.
    spawnSync("seq", ["18000"], { stdio: ["ignore", tap.fd] });
    await tap.finish();
    await until("the pipe has ended", () => !tap.isOpen);
    expect([lines.length, lines.at(-1)]).to.deep.equal([18_000, "18000"]);
  });

  it("waits for room on its way to a file, although Node.js has made the pipe non-blocking", async () => {
    const directory = temporaryDirectory();
    const file = createWriteStream("", { fd: openSync(join(directory, "log"), "w") });
    const lines: string[] = [];
    const tap = new PipeTap(directory, file, (line) => lines.push(line));
    const flags = (): number =>
      parseInt(/flags:\s*(\d+)/.exec(readFileSync(`/proc/self/fdinfo/${tap.fd}`, "utf8"))![1]!, 8);
    const program = 'console.log("listening"); setInterval(() => {}, 1000)';
    const server = spawn(process.execPath, ["-e", program], { stdio: ["ignore", tap.fd] });
    try {
      await until("the server has printed", () => lines.length > 0);
      await until("the pipe blocks again", () => (flags() & constants.O_NONBLOCK) === 0);
    } finally {
      server.kill();
      await tap.finish();
    }
    await until("the pipe has ended", () => !tap.isOpen);
    file.end();
  });

  it("does not hold a daemon up once raftkv has been killed", async () => {
    const directory = temporaryDirectory();
    const program = `
      const { PipeTap } = await import("${new URL("../../../chaos/dist/output/pipe-tap.js", import.meta.url).href}");
      const { spawn } = await import("node:child_process");
      const tap = new PipeTap(".", process.stdout, () => undefined);
      const script = "timeout 60 head -c ${8 * MIB} /dev/zero && touch done";
      spawn("sh", ["-c", script], { stdio: ["ignore", tap.fd, "ignore"] });
      process.kill(process.pid, "SIGKILL");`;
    spawnSync(process.execPath, ["--input-type=module", "-e", program], { cwd: directory, stdio: "ignore" });
    await until("the daemon has written all", () => existsSync(join(directory, "done")));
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
    const tap = new FileTap(temporaryDirectory(), (line) => lines.push(line));
    writeSync(tap.fd, `${"x".repeat(9 * MIB)}\none\n`);
    await until("the file is emptied", () => fstatSync(tap.fd).size === 0);
    writeSync(tap.fd, "two");
    tap.finish();
    expect(lines.slice(1)).to.deep.equal(["one", "two"]);
  });
});
