import { spawn } from "node:child_process";
import { closeSync, openSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { PATIENCE_MS, directoryForEachTest, until } from "@raftkv/kit";
import { probeOk, probeReady } from "@raftkv/launcher";
import { oneNodeArguments } from "../support/one-node.js";
import { RAFTKV } from "../support/process.js";

describe("a node whose log lines cannot be written", () => {
  let kill = (): Promise<void> => Promise.resolve();
  // This hook comes first, so that the process ends before its directory is removed.
  afterEach(() => kill());
  const cwd = directoryForEachTest();

  /** Starts a node whose stdout is /dev/full. `comes` waits until a condition holds or the node has exited. */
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
    const comes = (what: string, look: () => Promise<boolean>): Promise<boolean> =>
      until(what, async () => code !== null || (await look()));
    return { child, comes, ended, code: () => code };
  };

  it("still serves, and exits with 0 on SIGTERM", async function () {
    if (process.platform !== "linux") this.skip();
    const { endpoint, start: args } = await oneNodeArguments();
    const node = start(args);
    await node.comes("it serves", async () => (await probeReady(endpoint, PATIENCE_MS)).ok);
    expect(node.code(), "it runs").to.equal(null);
    node.child.kill("SIGTERM");
    await node.ended;
    expect(node.code()).to.equal(0);
  });

  it("reports its quarantine on /health, and does not block on logging the fatal line", async function () {
    if (process.platform !== "linux") this.skip();
    const { endpoint, start: args, startHere } = await oneNodeArguments();
    await (await startHere(cwd())).close();
    writeFileSync(join(cwd(), "d", "quarantine.json"), "{}");
    const node = start(args);
    const says = async (): Promise<boolean> => {
      const health = await probeOk(endpoint, "/health", { timeoutMs: PATIENCE_MS, tls: null });
      return !health.ok && health.reason.includes("it must be replaced");
    };
    await node.comes("it says so", says);
    expect(node.code(), "it runs").to.equal(null);
  });
});
