import { spawn } from "node:child_process";
import { closeSync, openSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { probeHealth, probeReady } from "../../dist/cluster/probe.js";
import { waitUntil } from "../../dist/cluster/wait.js";
import { oneNodeArguments } from "../support/one-node.js";
import { RAFTKV } from "../support/process.js";
import { temporaryDirectory } from "../support/temporary.js";

const LIMIT_MS = 40_000;
const PROBE_MS = 1_000;

describe("a node whose log lines cannot be written", function () {
  this.timeout(120_000);
  let kill = (): Promise<void> => Promise.resolve();
  // Before its directory is removed.
  afterEach(() => kill());
  const cwd = temporaryDirectory();

  /** Every line of it meets a full disk. */
  const start = (args: readonly string[]) => {
    const full = openSync("/dev/full", "w");
    const child = spawn(process.execPath, [...RAFTKV, ...args], {
      cwd: cwd(),
      stdio: ["ignore", full, "ignore"],
    });
    closeSync(full);
    let code: number | null = null;
    const ended = new Promise<void>((resolve) => {
      child.once("exit", (exitCode) => {
        code = exitCode ?? -1;
        resolve();
      });
    });
    kill = () => {
      child.kill("SIGKILL");
      return ended;
    };
    const comes = (look: () => Promise<boolean>): Promise<boolean> =>
      waitUntil(async () => code !== null || (await look()), { limitMs: LIMIT_MS });
    return { child, comes, ended, code: () => code };
  };

  it("serves all the same, and stops when it is told to", async function () {
    if (process.platform !== "linux") this.skip();
    const { endpoint, start: args } = await oneNodeArguments();
    const node = start(args);
    expect(await node.comes(async () => (await probeReady(endpoint, PROBE_MS)).ok)).to.equal(true);
    expect(node.code(), "it runs").to.equal(null);
    node.child.kill("SIGTERM");
    await node.ended;
    expect(node.code()).to.equal(0);
  });

  it("tells whoever asks that it must not serve, and does not stand still over its fatal line", async function () {
    if (process.platform !== "linux") this.skip();
    const { endpoint, start: args, startHere } = await oneNodeArguments();
    await (await startHere(cwd())).close();
    writeFileSync(join(cwd(), "d", "quarantine.json"), "{}");
    const node = start(args);
    const says = async (): Promise<boolean> => {
      const health = await probeHealth(endpoint, PROBE_MS);
      return !health.ok && health.reason.includes("it must be replaced");
    };
    expect(await node.comes(says)).to.equal(true);
    expect(node.code(), "it runs").to.equal(null);
  });
});
