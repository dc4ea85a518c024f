import { spawn } from "node:child_process";
import { once } from "node:events";
import { constants, readFileSync } from "node:fs";
import { PassThrough } from "node:stream";
import { directoryForEachTest, skipFor, until } from "@raftkv/kit";
import { expect } from "chai";
import { Tap } from "../dist/output/tap.js";

const MIB = 1024 * 1024;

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
    const flags = () =>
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
