import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdirSync, openSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { CliError } from "@raftkv/base/command";
import { directoryForEachTest } from "@raftkv/kit";
import { readValue } from "../../dist/input/files/standard-input.js";
import { raftkv } from "../support/captured.js";
import { deadEndpoint } from "../support/fake-node.js";

const BIN = fileURLToPath(new URL("../../bin/raftkv.cjs", import.meta.url));

interface Ended {
  readonly code: number | null;
  readonly err: string;
}

/** Runs the command with files as its standard input and output. */
async function runOn(args: readonly string[], input: string, output: string): Promise<Ended> {
  const files = [openSync(input, "r"), openSync(output, "w")] as const;
  const child = spawn(process.execPath, [BIN, ...args], { stdio: [...files, "pipe"] });
  for (const file of files) closeSync(file);
  let err = "";
  child.stderr?.setEncoding("utf8").on("data", (chunk: string) => {
    err += chunk;
  });
  const code = await new Promise<number | null>((resolve) => child.once("close", resolve));
  return { code, err };
}

describe("a value on standard input", () => {
  it("kv put fails with BAD_INPUT if stdin cannot be read", async () => {
    const args = ["kv", "put", "k", "-", "--endpoints", "127.0.0.1:1"];
    const { code, err } = await runOn(args, tmpdir(), "/dev/null");
    expect(err).to.equal("error: standard input cannot be read: it is a directory (BAD_INPUT)\n");
    expect(code).to.equal(2);
  });

  it("readValue fails with BAD_INPUT if the stream fails half way", async () => {
    const half = Readable.from(
      (function* () {
        yield Buffer.from("half");
        throw new Error("EIO");
      })(),
    );
    const failure = await readValue(half).catch((error: unknown) => error);
    expect(failure).to.be.instanceOf(CliError).and.to.include({ code: "BAD_INPUT", exitCode: 2 });
  });

  it("readValue stops reading at the limit, and fails with TOO_LARGE beyond it", async () => {
    let given = 0;
    const endless = Readable.from(
      (function* () {
        for (;;) yield Buffer.alloc(10, (given += 1));
      })(),
    );
    const failure = await readValue(endless, 100).catch((error: unknown) => error);
    expect(failure).to.be.instanceOf(CliError).and.to.include({ code: "TOO_LARGE", exitCode: 5 });
    expect(given).to.be.lessThan(100);
    expect(await readValue(Readable.from([Buffer.alloc(60), Buffer.alloc(40)]), 100)).to.have.length(100);
  });
});

describe("raftkv import", () => {
  const cwd = directoryForEachTest();

  it("reports a file that cannot be opened as a one-line BAD_INPUT error", async () => {
    // Not even root can open a socket as a file.
    const socket = createServer().listen(join(cwd(), "socket"));
    await once(socket, "listening");
    const endpoint = await deadEndpoint();
    const { code, err } = await raftkv(["import", "socket", "--endpoints", endpoint], { cwd: cwd() });
    socket.close();
    expect(err).to.match(/^error: .*open '.*socket' \(BAD_INPUT\)\n$/);
    expect(code).to.equal(2);
  });
});

describe("a working directory that has been removed", () => {
  const cwd = directoryForEachTest();

  it("does not stop a command from running", () => {
    const removed = join(cwd(), "n3");
    mkdirSync(removed);
    const script = 'rmdir "$PWD" && exec "$0" "$@"';
    const command = [
      process.execPath,
      BIN,
      "kv",
      "get",
      "k",
      "--endpoints",
      "127.0.0.1:1",
      "--timeout",
      "1s",
    ];
    const { status, stderr } = spawnSync("sh", ["-c", script, ...command], { cwd: removed });
    expect(stderr.toString()).to.match(/^error: no node could serve .* \(UNAVAILABLE\)\n$/);
    expect(status).to.equal(3);
  });
});

describe("standard output on a full disk", () => {
  it("gives a one-line ENOSPC error and exit code 5", async function () {
    if (process.platform !== "linux") this.skip();
    const { code, err } = await runOn(["--help"], "/dev/null", "/dev/full");
    expect(err).to.match(/^error: standard output: .* \(ENOSPC\)\n$/);
    expect(code).to.equal(5);
  });
});
