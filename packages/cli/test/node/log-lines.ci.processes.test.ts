import { once } from "node:events";
import { spawn } from "node:child_process";
import { expect } from "chai";
import { PATIENCE_MS, closeWithTest, directoryForEachTest, until } from "@raftkv/kit";
import { probeReady } from "@raftkv/launcher";
import { hasTerminals, onTerminal } from "../support/log-readers.js";
import { oneNodeArguments } from "../support/one-node.js";
import type { OneNodePlan } from "../support/one-node.js";
import { RAFTKV } from "../support/process.js";

const LOGGER = new URL("../../../node/dist/log-lines/logger.js", import.meta.url).href;

/** Runs a node until it serves, stops it, and returns its whole log. */
async function logOfOneRun({ endpoint, start }: OneNodePlan, cwd: string): Promise<string> {
  const child = spawn(process.execPath, [...RAFTKV, ...start, "--log-level", "trace"], { cwd });
  closeWithTest({ close: () => child.kill("SIGKILL") });
  let log = "";
  child.stdout.setEncoding("utf8").on("data", (chunk: string) => (log += chunk));
  const closed = once(child, "close");
  await until("the node serves", async () => (await probeReady(endpoint, PATIENCE_MS)).ok);
  child.kill("SIGTERM");
  expect(await closed, "the exit code and the signal").to.deep.equal([0, null]);
  return log;
}

function expectAllFields(line: string): void {
  const { group, msg, node, term, time } = JSON.parse(line) as Record<string, unknown>;
  expect({ node, group }, line).to.deep.equal({ node: "n1", group: 1 });
  expect(term, line).to.be.a("number");
  expect(msg, line).to.be.a("string");
  expect(time, line).to.be.a("number");
}

const termOf = (line: string): number => (JSON.parse(line) as { term: number }).term;

describe("every log line of a node", () => {
  const cwd = directoryForEachTest();

  it("is one JSON object with node, group and term, from the first to the last, over a restart", async () => {
    const plan = await oneNodeArguments();
    const terms: number[] = [];
    for (const run of [1, 2]) {
      const log = await logOfOneRun(plan, cwd());
      const lines = log.trimEnd().split("\n");
      expect(lines.length).to.be.greaterThan(4);
      for (const line of lines) expectAllFields(line);

      // The term is 0 until the node has read its WAL, which it does before it listens.
      const listeningAt = lines.findIndex((line) => line.includes("listening"));
      expect(listeningAt).to.be.at.least(0);
      for (const line of lines.slice(0, listeningAt)) expect(termOf(line), line).to.equal(0);
      terms.push(...lines.slice(listeningAt).map(termOf));

      // Each run starts from the term in the WAL and wins one election, so run N ends in term N.
      expect(terms.at(-1)).to.equal(run);
      expect(terms).to.deep.equal(terms.toSorted((a, b) => a - b));
      expect(log).to.contain(`leader in term ${run}`);
    }
  });
});

describe("log lines on a terminal", () => {
  const cwd = directoryForEachTest();

  it("have colours until NO_COLOR is in the environment of the process", async function () {
    if (!hasTerminals()) {
      console.log("      skipped: there is no script(1) of util-linux to make a terminal");
      this.skip();
    }
    const program = `
      const { createLogger } = await import(${JSON.stringify(LOGGER)});
      for (const value of ["", "1"]) {
        process.env.NO_COLOR = value;
        createLogger("info", "n1", () => ({ group: 1, term: 2 })).info("with '" + value + "'");
      }`;
    const writer = onTerminal([process.execPath, "--input-type=module", "--eval", program], cwd());
    try {
      const isThrough = (): boolean => writer.exitCode() !== null && /with '1'.*\r\n/.test(writer.text());
      await until("both lines are written", isThrough);
      const [coloured, plain] = writer.text().split("\r\n");
      expect(coloured).to.contain("\u001b[").and.to.contain("with ''");
      expect(plain).to.match(/^\[[\d:.]+\] INFO: n1 group 1 term 2: with '1'$/);
    } finally {
      await writer.close();
    }
  });
});
