import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PATIENCE_MS, directoryForEachTest, until } from "@raftkv/kit";
import { expect } from "chai";
import { probeReady } from "@raftkv/launcher";
import { oneNodeArguments } from "../support/one-node.js";
import { RAFTKV } from "../support/process.js";

describe("a node that systemd has started", () => {
  let kill = (): Promise<unknown> => Promise.resolve();
  afterEach(() => kill());
  const cwd = directoryForEachTest();

  /** Starts a node with the variables that systemd sets. A file plays the journal, unless `stream` names another. */
  function start(args: readonly string[], stream?: string) {
    const path = join(cwd(), "journal");
    writeFileSync(path, "");
    const { dev, ino } = statSync(path, { bigint: true });
    const script = 'SYSTEMD_EXEC_PID=$$ exec "$@" >>journal 2>&1';
    const child = spawn("sh", ["-c", script, "sh", process.execPath, ...RAFTKV, ...args], {
      cwd: cwd(),
      env: { ...process.env, JOURNAL_STREAM: stream ?? `${dev}:${ino}` },
      stdio: "ignore",
    });
    const ended = once(child, "exit");
    kill = () => (child.kill("SIGKILL"), ended);
    return { child, ended, lines: () => readFileSync(path, "utf8").split("\n").slice(0, -1) };
  }

  it("outlives SIGHUP, and logs JSON with a priority and with the message first", async () => {
    const { endpoint, start: args } = await oneNodeArguments();
    const { child, ended, lines } = start([
      ...args,
      "--log-level",
      "info",
      "--append-inflight-bytes",
      "1MiB",
    ]);
    await until("it serves", async () => (await probeReady(endpoint, PATIENCE_MS)).ok);
    child.kill("SIGHUP");
    child.kill("SIGTERM");
    expect(await ended).to.deep.equal([0, null]);
    expect(new Set(lines().map((line) => line.slice(0, 22)))).to.deep.equal(
      new Set(['<6>{"level":30,"msg":"', '<4>{"level":40,"msg":"']),
    );
    for (const line of lines())
      expect(JSON.parse(line.slice(3))).to.include.keys("time", "node", "group", "term");
  });

  it("gives the reason for its exit the priority of an error", async () => {
    const { ended, lines } = start([...(await oneNodeArguments()).start, "--tick-ms", "soon"]);
    expect(await ended).to.deep.equal([2, null]);
    expect(lines()[0]).to.match(/^<3>error: --tick-ms/);
  });

  it("writes no priority if its output does not go to the journal", async () => {
    const { lines } = start([...(await oneNodeArguments()).start, "--log-level", "info"], "1:1");
    expect(await until("it logs", () => lines()[0] ?? null)).to.match(/^\{"level":\d+,"time":/);
  });
});
