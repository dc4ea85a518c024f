import { spawn } from "node:child_process";
import { freePorts } from "@raftkv/node";
import { until } from "../harness/until.js";
import type { Build } from "./build.js";

const START_MS_MAX = 90_000;
const ANSWER_MS_MAX = 10_000;

export interface NodeProcess {
  readonly endpoint: string;
  /** SIGKILL. Resolves when the process is gone. */
  kill(): Promise<void>;
}

/**
 * `raftkv node start` of a build, as the only member of its cluster. Resolves when it serves.
 * @throws it ended instead; the error has what it said.
 */
export async function startProcess(
  build: Build,
  {
    dataDir,
    init,
    flags,
  }: { readonly dataDir: string; readonly init: boolean; readonly flags: readonly string[] },
): Promise<NodeProcess> {
  const [endpoint = "", peer = ""] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const args = ["node", "start", "--name", "n1", "--data-dir", dataDir, "--log-level", "warn", ...flags];
  args.push("--listen-client", endpoint, "--listen-peer", peer);
  if (init) args.push("--init", "--initial-cluster", `n1=${peer}`);
  const child = spawn(process.execPath, [build.executable, ...args], {
    env: {},
    stdio: ["ignore", "pipe", "pipe"],
  });
  let said = "";
  let ended = false;
  for (const stream of [child.stdout, child.stderr])
    stream.on("data", (text: Buffer) => (said += text.toString()));
  const closed = new Promise<void>((resolve) => {
    child.once("close", () => {
      ended = true;
      resolve();
    });
  });
  const kill = (): Promise<void> => {
    child.kill("SIGKILL");
    return closed;
  };
  const look = async (): Promise<"ended" | "serves" | null> => {
    if (ended) return "ended";
    const response = await fetch(`http://${endpoint}/ready`, { signal: AbortSignal.timeout(ANSWER_MS_MAX) });
    await response.text();
    return response.ok ? "serves" : null;
  };
  try {
    const found = await until("the node serves", look, { limitMs: START_MS_MAX, everyMs: 50 });
    if (found === "ended") throw new Error(`the node ended with ${child.exitCode}: ${said}`);
    return { endpoint, kill };
  } catch (error) {
    await kill();
    throw error;
  }
}
