import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, constants, openSync, readFileSync } from "node:fs";
import { PassThrough } from "node:stream";
import { directoryForEachTest, skipFor, until } from "@raftkv/kit";
import { expect } from "chai";
import { Tap } from "../dist/output/tap.js";

const MIB = 1024 * 1024;

const isBlocking = (fd: number): boolean => {
  const flags = /flags:\s*(\d+)/.exec(readFileSync(`/proc/self/fdinfo/${fd}`, "utf8"))![1]!;
  return (parseInt(flags, 8) & constants.O_NONBLOCK) === 0;
};

describe("a tap on a program's output", () => {
  const directory = directoryForEachTest();

  it("reports every line, also one without an end", async () => {
    const lines: string[] = [];
    const tap = new Tap(directory(), (line) => lines.push(line));
    await once(spawn("sh", ["-c", "seq 50000; printf end"], { stdio: ["ignore", tap.fd] }), "exit");
    await tap.finish();
    expect([lines.length, ...lines.slice(-2)]).to.deep.equal([50_001, "50000", "end"]);
  });

  it("makes a write wait for room, although Node.js has made the pipe non-blocking", async function () {
    skipFor(this, process.platform === "linux" ? null : "there is no /proc");
    const lines: string[] = [];
    const tap = new Tap(directory(), (line) => lines.push(line));
    const program = 'console.log("listening"); setInterval(() => {}, 1000)';
    const server = spawn(process.execPath, ["-e", program], { stdio: ["ignore", tap.fd] });
    try {
      await until("the server has printed", () => lines.length > 0);
      await until("the pipe blocks again", () => isBlocking(tap.fd));
    } finally {
      server.kill();
      await tap.finish();
    }
  });

  it("passes a daemon's output on, and leaves the stream non-blocking for the next run", async function () {
    skipFor(this, process.platform === "linux" ? null : "there is no /proc");
    const fd = openSync("/dev/null", constants.O_WRONLY | constants.O_NONBLOCK);
    const into = Object.assign(new PassThrough(), { fd });
    const tap = new Tap(directory(), () => undefined, into);
    const daemon = spawn("cat", { stdio: ["pipe", tap.fd] });
    try {
      await tap.finish();
      expect(isBlocking(fd)).to.equal(false);
      daemon.stdin!.write("late\n");
      await until("the line has arrived", () => into.readableLength > 0);
      expect(String(into.read())).to.equal("late\n");
    } finally {
      daemon.kill();
      tap.close();
      closeSync(fd);
    }
  });

  it("waits for a slow reader in bounded memory, and loses nothing", async () => {
    const into = new PassThrough();
    const tap = new Tap(directory(), () => undefined, into);
    const writer = spawn("head", ["-c", String(8 * MIB), "/dev/zero"], { stdio: ["ignore", tap.fd] });
    const ended = once(writer, "exit");
    await until("the reader is behind", () => into.writableNeedDrain);
    let [bytes, backlog] = [0, 0];
    const reading = setInterval(() => {
      backlog = Math.max(backlog, into.writableLength);
      bytes += (into.read() as Buffer | null)?.length ?? 0;
    }, 1);
    await ended;
    await tap.finish();
    await until("all has arrived", () => bytes === 8 * MIB).finally(() => clearInterval(reading));
    expect(backlog).to.be.below(MIB);
  });
});
