import { get } from "node:http";
import { expect } from "chai";
import { PATIENCE_MS, directoryForEachTest, until } from "@raftkv/kit";
import { probeOk, probeReady } from "@raftkv/launcher";
import { behindPipe, behindSocket, hasTerminals, onTerminal } from "../support/log-readers.js";
import type { ReadProcess } from "../support/log-readers.js";
import { metricsOf } from "../support/metrics.js";
import { oneNodeArguments } from "../support/one-node.js";
import { RAFTKV } from "../support/process.js";

const STREAMS = new URL("../../../node/dist/log-lines/standard-streams.js", import.meta.url).href;

/** Makes the node log a line of 8 KB, by sending an Origin of that size, which the node refuses and quotes. */
function causeLine(endpoint: string): Promise<void> {
  const headers = { connection: "upgrade", upgrade: "websocket", origin: "o".repeat(8_000) };
  return new Promise((resolve, reject) => {
    const options = { agent: false, headers, signal: AbortSignal.timeout(PATIENCE_MS) };
    get(`http://${endpoint}/`, options, (response) => response.resume().once("end", resolve)).on(
      "error",
      reject,
    );
  });
}

async function dropped(endpoint: string): Promise<number> {
  return Number(/^raftkv_log_lines_dropped_total\S* (\d+)$/m.exec(await metricsOf(endpoint))?.[1]);
}

function reportedAsDropped(text: string): number {
  return [...text.matchAll(/(\d+) log lines were dropped here/g)].reduce(
    (sum, [, count]) => sum + Number(count),
    0,
  );
}

describe("a node whose log is not read", () => {
  let running: ReadProcess | null = null;
  // This hook comes first, so that the process ends before its directory is removed.
  afterEach(async () => {
    await running?.close();
    running = null;
  });
  const cwd = directoryForEachTest();

  /** Starts a node. `overflow` stops reading its output, and makes it log until it drops lines. */
  async function started(behind: typeof behindPipe, exitWaitMs: number) {
    const { endpoint, start } = await oneNodeArguments();
    const knobs = [
      "--log-repeat-ms",
      "1",
      "--log-unread-bytes",
      "32KiB",
      "--log-exit-wait-ms",
      String(exitWaitMs),
    ];
    const node = behind([process.execPath, ...RAFTKV, ...start, ...knobs], cwd());
    running = node;
    const serves = async (): Promise<boolean> => (await probeReady(endpoint, PATIENCE_MS)).ok;
    await until("it serves", serves);
    const overflow = async (): Promise<void> => {
      const before = await dropped(endpoint);
      node.stopReading();
      await until("lines are dropped", async () => {
        for (let i = 0; i < 16; i += 1) await causeLine(endpoint);
        return (await dropped(endpoint)) > before;
      });
      await until("it serves on", serves);
    };
    return { endpoint, node, overflow };
  }

  for (const [reader, behind] of [
    ["a pipe", behindPipe],
    ["a socket", behindSocket],
    ["a terminal", onTerminal],
  ] as const) {
    const skipWithoutReader = (test: Mocha.Context): void => {
      if (behind !== onTerminal || hasTerminals()) return;
      console.log("      skipped: there is no script(1) of util-linux to make a terminal");
      test.skip();
    };

    it(`keeps serving when ${reader} blocks, reports the dropped lines, and exits on SIGTERM`, async function () {
      skipWithoutReader(this);
      const { endpoint, node, overflow } = await started(behind, 100);
      await overflow();
      node.readOn();
      await until(
        "all dropped lines are told of",
        async () => reportedAsDropped(node.text()) === (await dropped(endpoint)),
      );
      if (behind !== onTerminal) {
        const lines = node.text().split("\n").slice(0, -1);
        for (const line of lines) expect(JSON.parse(line)).to.include({ node: "n1", group: 1 });
      }
      await overflow();
      node.signal("SIGTERM");
      await until("it ends", () => node.exitCode() !== null);
      expect(node.exitCode()).to.equal(0);
    });

    it(`blocks neither on writing to stderr nor on exit when ${reader} is not read`, async function () {
      skipWithoutReader(this);
      const program = `
        const streams = await import(${JSON.stringify(STREAMS)});
        streams.standardOutput({ logUnreadBytes: 4096, logExitWaitMs: 100 });
        streams.neverWaitForStandardError();
        const timer = setInterval(() => {
          process.stderr.write("e".repeat(50_000) + "\\n");
          if (streams.droppedLines() < 100) return;
          clearInterval(timer);
          process.exitCode = 74;
        }, 1);`;
      const writer = behind([process.execPath, "--input-type=module", "--eval", program], cwd());
      running = writer;
      await until("it writes", () => writer.text().includes("eee"));
      writer.stopReading();
      await until("it ends", () => writer.exitCode() !== null);
      expect(writer.exitCode()).to.equal(74);
    });
  }

  it("delivers its last line to a reader that resumes during the shutdown", async () => {
    const { endpoint, node, overflow } = await started(behindPipe, 60_000);
    await overflow();
    node.signal("SIGTERM");
    await until(
      "it has stopped listening",
      async () => !(await probeOk(endpoint, "/health", { timeoutMs: PATIENCE_MS, tls: null })).ok,
    );
    node.readOn();
    await until("the last line comes", () => node.text().endsWith('"msg":"stopped"}\n'));
    await until("it ends", () => node.exitCode() !== null);
    expect(node.exitCode()).to.equal(0);
  });
});
