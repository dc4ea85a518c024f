// Spawns an embedded node as a child of the service, and forwards its log. The two share a socket, the "channel". The
// node writes to it once it listens, and shuts down when it closes, which also happens if the service dies.
import { spawn } from "node:child_process";
import type { Socket } from "node:net";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { tuning } from "../cluster/node-environment.js";
import type { Environment } from "../cluster/node-environment.js";
import type { Ending } from "../cluster/spawn.js";
import { CHANNEL_FD, EMBEDDED_VARIABLE } from "./channel.js";
import type { Plan } from "./options.js";
import type { EmbedLogger } from "./types.js";

/** A node abandons its own shutdown after 20 s, so one that outlasts this limit is frozen. */
const STOP_MS = 25_000;
/** These variables set the service's loaders, inspector, heap and thread pool, which do not suit a node (C14). */
const NOT_INHERITED = new Set(["NODE_OPTIONS", "UV_THREADPOOL_SIZE"]);

export type Log = (level: keyof EmbedLogger, fields: object, message: string) => void;

export interface NodeProcess {
  /** Resolves when the process is gone and its output has been logged. `reason` is its last error message. */
  readonly ended: Promise<Ending & { readonly reason: string | null }>;
  /** Undefined if the process could not be spawned. */
  readonly pid: number | undefined;
  stop(): void;
}

export interface Launch {
  /** The path of the `raftkv` command. */
  readonly program: string;
  readonly plan: Pick<Plan, "dataDir" | "variables">;
  readonly env: Environment;
  /** The locked file. The process inherits it, and so holds the lock for exactly as long as it lives. */
  readonly lock: number | null;
  readonly log: Log;
  readonly onListening: () => void;
}

export function startProcess({ env, lock, log, onListening, plan, program }: Launch): NodeProcess {
  const inherited = Object.fromEntries(Object.entries(env).filter(([name]) => !NOT_INHERITED.has(name)));
  const tuned = tuning({ ...inherited, ...plan.variables, [EMBEDDED_VARIABLE]: "1" });
  const args = [...tuned.options, program, "node", "start", "--data-dir", plan.dataDir];
  const child = spawn(process.execPath, args, {
    // The node gets its own process group, so that Ctrl-C and Ctrl-Z in a terminal reach only the service.
    detached: true,
    // The descriptors are standard input, the JSON log, standard error, the channel and the lock.
    stdio: ["ignore", "pipe", "pipe", "pipe", lock ?? "ignore"],
    env: tuned.env,
  });
  let reason: string | null = null;
  let killer: NodeJS.Timeout | undefined;
  const ended: NodeProcess["ended"] = new Promise((resolve) => {
    child.on("error", (error) => resolve({ code: null, signal: null, reason: error.message }));
    child.once("close", (code, signal) => {
      clearTimeout(killer);
      resolve({ code, signal, reason });
    });
  });
  // A failed spawn may have no streams, and reports its error a moment later.
  if (child.pid === undefined) return { ended, pid: undefined, stop: () => undefined };
  const channel = child.stdio[CHANNEL_FD] as Socket;
  // An error of the channel means that the process is gone, which `ended` reports.
  channel.on("error", () => undefined).once("data", onListening);
  eachLine(child.stdout, (line) => logRecord(log, line));
  eachLine(child.stderr, (line) => {
    if (line.startsWith("error: ")) reason = line.slice("error: ".length);
    else log("warn", {}, line);
  });
  const stop = (): void => {
    channel.end();
    killer ??= setTimeout(() => child.kill("SIGKILL"), STOP_MS).unref();
  };
  return { ended, pid: child.pid, stop };
}

function eachLine(input: Readable | null, onLine: (line: string) => void): void {
  if (input !== null) createInterface({ input }).on("line", onLine);
}

/** Logs a line of pino's JSON, whose levels are 30 for info, 40 for warn and 50 for error. */
function logRecord(log: Log, line: string): void {
  try {
    const {
      level,
      time: _,
      msg,
      ...fields
    } = JSON.parse(line) as { level: number; time: number; msg: string };
    log(level >= 50 ? "error" : level >= 40 ? "warn" : level >= 30 ? "info" : "debug", fields, msg);
  } catch {
    // A process that is killed may leave half a line.
    log("warn", {}, line);
  }
}
