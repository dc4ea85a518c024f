import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { mkdirSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "@raftkv/kit";
import { freePorts } from "@raftkv/node";
import { startCommand } from "../support/process.js";

const UNBUNDLED = { RAFTKV_TEST_UNBUNDLED: "1" };

describe("the bundled command", () => {
  let home: string;
  beforeEach(() => void (home = temporaryDirectory({ disk: true })));
  afterEach(() => rmSync(home, { recursive: true }));

  async function run(line: string, env: Record<string, string> = {}): Promise<[number | null, string]> {
    const command = startCommand(line.split(" "), home, { XDG_CACHE_HOME: home, ...env });
    return [await command.ended(), command.output()];
  }

  /** Returns the environment that runs `code` before the command. */
  function preloading(code: string): Record<string, string> {
    writeFileSync(join(home, "preload.cjs"), code);
    return { NODE_OPTIONS: `--require=${join(home, "preload.cjs")}` };
  }

  const cacheFiles = (): string[] =>
    readdirSync(join(home, "raftkv")).map((name) => join(home, "raftkv", name));

  for (const line of ["kv get --help", "node start --help", "kv get a b c", "node --version"]) {
    it(`prints what the separate modules print: ${line}`, async () => {
      const expected = await run(line, UNBUNDLED);
      expect(expected[1]).to.not.equal("");
      expect(await run(line)).to.deep.equal(expected);
    });
  }

  it("names the sources and their lines in a stack trace", async () => {
    const env = preloading("process.stdout.write = () => console.error(new Error().stack);");
    const positions = ([, trace]: [unknown, string]) =>
      trace.match(/packages\/cli\/src\/[\w/.-]+:\d+/g)?.slice(0, 2);
    const expected = positions(await run("--version", { ...env, ...UNBUNDLED }));
    expect(expected?.[0]).to.contain("src/command-line.ts:");
    expect(positions(await run("--version", env))).to.deep.equal(expected);
  });

  it("loads no part of the node and no native module for a client command", async () => {
    const env = preloading(`
      const vm = require("node:vm");
      vm.Script = class extends vm.Script {
        constructor(source, options) {
          super(source, options);
          if (source.includes("LogWriter")) console.log("LOADED the node");
          if (source.includes("Sec-WebSocket-Key")) console.log("LOADED ws");
        }
      };
      process.dlopen = () => console.log("LOADED native code");`);
    const [port] = await freePorts(1);
    const [, output] = await run(`kv get k --endpoints 127.0.0.1:${port} --timeout 50ms`, env);
    expect(output.match(/LOADED.*/g)).to.deep.equal(["LOADED ws"]);
  });

  const ALPINE = `const fs = require("fs"), { existsSync } = fs;
    fs.existsSync = (path) => (path === "/etc/alpine-release" && !Error().stack.includes("node-gyp-build")) || existsSync(path);`;
  for (const [platform, imitation, exit, says] of [
    ["Alpine", ALPINE, 0, /a can start/],
    ["Bun", "process.versions.bun = '1'", 0, /UNSUPPORTED_PLATFORM.*Bun.*Node\.js/],
    ["Deno", "process.versions.deno = '2'", 2, /^error: .*Deno.*Node\.js.*\(UNSUPPORTED_PLATFORM\)\n$/],
    [
      "PowerPC",
      "Object.defineProperty(process, 'arch', { value: 'ppc64' })",
      2,
      /^error: .*ppc64.*\(UNSUPPORTED_PLATFORM\)\n$/,
    ],
  ] as const) {
    it(`says whether a node can run on ${platform}`, async () => {
      const [client, peer] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
      const addresses = `--listen-client ${client} --listen-peer ${peer} --initial-cluster a=${peer}`;
      const [code, output] = await run(
        `node start --check --name a --data-dir a --init ${addresses}`,
        preloading(imitation),
      );
      expect(output).to.match(says);
      expect(code).to.equal(exit);
    });
  }

  it("restarts a bare `node start` once, with a node's options and the same pid", async function () {
    if (!("execve" in process)) this.skip();
    const env = preloading(
      "console.log('START', process.pid, process.execArgv[0], process.env.GLIBC_TUNABLES);",
    );
    const [code, output] = await run("node start --help", env);
    const starts = (output.match(/^START.*/gm) ?? []).map((line) => line.split(" "));
    expect([code, starts.length]).to.deep.equal([0, 2]);
    expect(starts[1]?.slice(1, 3)).to.deep.equal([starts[0]?.[1], "--max-semi-space-size=4"]);
    expect(starts[1]?.[3]).to.contain("glibc.malloc.trim_threshold");
  });

  it("does not restart a node that has inherited a file, which the restart would close", async function () {
    if (!("execve" in process)) this.skip();
    const bin = fileURLToPath(new URL("../../bin/raftkv.cjs", import.meta.url));
    const env = { ...process.env, ...preloading("console.log('START');") };
    const line = ['exec "$0" "$1" node start --help 3<"$1"', process.execPath, bin];
    expect(execFileSync("sh", ["-c", ...line], { env, encoding: "utf8" }).match(/^START/gm)).to.have.length(
      1,
    );
  });

  it("has the whole node in the entry file, so that a running node survives an upgrade of the bundle", () => {
    const entry = readFileSync(new URL("../../dist/bundle/node.cjs", import.meta.url), "utf8");
    expect(entry).to.contain("RAFTWAL").and.contain("/etcdserverpb.KV/");
  });

  it("writes its cache once, even concurrently, and replaces damaged files", async () => {
    const [first, ...others] = await Promise.all([1, 2, 3].map(() => run("kv --help")));
    expect([first?.[0], ...others]).to.deep.equal([0, first, first]);
    const inodes = (): number[] => cacheFiles().map((file) => statSync(file).ino);
    const written = inodes();
    expect(written).to.not.have.length(0);
    expect(await run("kv --help")).to.deep.equal(first);
    expect(inodes()).to.deep.equal(written);

    const damaged = cacheFiles().map((file) => {
      const bytes = readFileSync(file);
      writeFileSync(file, bytes.fill(0xff, bytes.length >> 1));
      return { file, bytes };
    });
    expect(await run("kv --help")).to.deep.equal(first);
    for (const { file, bytes } of damaged) expect(readFileSync(file).equals(bytes), file).to.equal(false);
  });

  it("runs when the cache cannot be created or written", async () => {
    const expected = await run("--version");
    for (const file of cacheFiles()) {
      rmSync(file);
      mkdirSync(file);
    }
    expect(await run("--version")).to.deep.equal(expected);
    writeFileSync(join(home, "file"), "");
    expect(await run("--version", { XDG_CACHE_HOME: join(home, "file") })).to.deep.equal(expected);
  });
});
