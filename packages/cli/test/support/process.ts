import { spawn } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { fileURLToPath } from "node:url";
import { environmentNameOf } from "@raftkv/node";
import { PATIENT, until } from "@raftkv/kit";
import { patient } from "./captured.js";

const BIN = fileURLToPath(new URL("../../bin/raftkv.cjs", import.meta.url));
/** The Node.js arguments that run the command. `--no-opt` saves a sixth of these short processes' startup time. */
export const RAFTKV = ["--no-opt", BIN] as const;

/** Nodes that a command starts find the kit's settings in their environment. */
export const PATIENT_NODES = Object.fromEntries(
  Object.entries(PATIENT).map(([setting, value]) => [environmentNameOf(setting), String(value)]),
);

/** The command as a process of its own. */
export interface CommandProcess {
  readonly child: ChildProcess;
  /** Everything that it has printed, on either stream. */
  readonly output: () => string;
  /** Waits until the output matches; rejects when the process ends or the limit passes first. */
  readonly printed: (pattern: RegExp) => Promise<void>;
  readonly ended: () => Promise<number | null>;
}

export function startCommand(
  args: readonly string[],
  cwd: string,
  env: Readonly<Record<string, string>> = {},
  input: string | null = null,
): CommandProcess {
  const child = spawn(process.execPath, [...RAFTKV, ...patient(args)], {
    cwd,
    // Node.js 20 reads these certificates at each start, for 0.1 s. `$_` would tell of a `nohup` around the tests.
    env: { ...process.env, NODE_EXTRA_CA_CERTS: "", _: "", ...PATIENT_NODES, ...env },
    stdio: [input === null ? "ignore" : "pipe", "pipe", "pipe"],
  });
  child.stdin?.end(input);
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream?.setEncoding("utf8").on("data", (chunk: string) => (output += chunk));
  }
  let hasEnded = false;
  const ended = new Promise<number | null>((resolve) => {
    child.once("close", (code) => {
      hasEnded = true;
      resolve(code);
    });
  });
  const printed = async (pattern: RegExp): Promise<void> => {
    await until(`it prints ${pattern}`, () => {
      if (!hasEnded && !pattern.test(output)) throw new Error(output);
      return true;
    });
    if (!pattern.test(output)) throw new Error(`it ended before it printed ${pattern}:\n${output}`);
  };
  return { child, output: () => output, printed, ended: () => ended };
}
