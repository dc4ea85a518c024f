import { spawn } from "node:child_process";
import { once } from "node:events";
import { PassThrough } from "node:stream";
import { directoryForEachTest, until } from "@raftkv/kit";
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
