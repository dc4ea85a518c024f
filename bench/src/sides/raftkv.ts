import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import {
  probeReady,
  probeStatus,
  readCluster,
  startCluster,
  startNode,
  stopNodes,
  waitUntilServing,
} from "@raftkv/launcher";
import { scrape } from "../meters/scrape.js";
import { versionOf } from "./go.js";
import { SideError } from "./side.js";
import type { RunningSide, ServerCounters, Side, StartOptions } from "./side.js";

const START_LIMIT_MS = 60_000;
const STOP_LIMIT_MS = 30_000;
const PROBE_TIMEOUT_MS = 1_000;
/** Each scrape resets the statistics of event-loop delay. */
const COUNTERS = ["raftkv_wal_fsyncs_total", "nodejs_eventloop_lag_max_seconds"];
/** Node.js samples the event loop at this interval, and includes the interval in the delay that it reports. */
const LOOK_MICROS = 10_000;
export const LOADER = fileURLToPath(new URL("../loader/main.js", import.meta.url));
const PROFILER = new URL("../profile/hook.js", import.meta.url).href;

export const raftkv: Side = {
  name: "raftkv",
  title: "raftkv",
  can: () => true,
  missing: () => null,
  prepare: () => Promise.resolve(),
  version: () => `Node.js ${process.versions.node}`,
  start: (options) => startRaftkv(options, null),
};

/** Returns a side whose nodes have more variables in their environment. */
export function raftkvWith(more: NodeJS.ProcessEnv): Side {
  return { ...raftkv, start: (options) => startRaftkv(options, null, more) };
}

/** Returns the folder of the cluster that a side of raftkv has started in `directory`. */
export function homeIn(directory: string): string {
  return join(directory, "cluster");
}

/** A built checkout of raftkv, and the Node.js program that runs it. */
export interface Build {
  readonly node: string;
  readonly checkout: string;
}

export const THIS_BUILD: Build = {
  node: process.execPath,
  checkout: fileURLToPath(new URL("../../..", import.meta.url)),
};

/** Returns a side whose cluster is started as a user starts it, by `raftkv cluster start --detach`. */
export function raftkvByCommand(build: Build): Side {
  const name = build.checkout === THIS_BUILD.checkout ? "raftkv" : "before";
  const version = `Node.js ${versionOf(build.node, "--version")?.slice(1)}`;
  return {
    ...raftkv,
    name,
    title: name,
    version: () => version,
    start: (options) => startRaftkv(options, build),
  };
}

/** The command of this checkout. */
export const RAFTKV = fileURLToPath(new URL("../../../packages/cli/bin/raftkv.cjs", import.meta.url));

/** Returns the path of the script that the build installs as `raftkv`. */
export function commandOf({ checkout }: Build): string {
  const manifest = readFileSync(join(checkout, "package.json"), "utf8");
  return resolve(checkout, (JSON.parse(manifest) as { bin: { raftkv: string } }).bin.raftkv);
}

/** Returns this process's environment without the variables that configure or tune raftkv. */
export function plainEnvironment(): NodeJS.ProcessEnv {
  const tuning = /^(?:RAFTKV_.*|NODE_OPTIONS|GLIBC_TUNABLES|UV_THREADPOOL_SIZE)$/;
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !tuning.test(name)));
}

/** Starts the nodes by the command of `build`, or from this process if `build` is null. */
async function startRaftkv(
  options: StartOptions,
  build: Build | null,
  more: NodeJS.ProcessEnv = {},
): Promise<RunningSide> {
  const { directory, historySeconds, nodes, signal, profileDirectory } = options;
  const home = homeIn(directory);
  const history = historySeconds === undefined ? {} : { RAFTKV_HISTORY_KEEP_MS: `${historySeconds}s` };
  const env = await withProfiler(
    { ...(build === null ? { ...process.env, ...more } : plainEnvironment()), ...history },
    profileDirectory,
  );
  const slow: string[] = [];
  const stop = async (): Promise<void> => {
    if (readCluster(home) === null) return;
    // A node that is frozen by SIGSTOP cannot handle SIGTERM.
    for (const name of pidsOf(home).keys()) signalNode(home, name, "SIGCONT");
    await stopNodes(home, STOP_LIMIT_MS, (names) => slow.push(...names));
    if (slow.length > 0) {
      process.stderr.write(`${slow.join(", ")} did not stop within ${STOP_LIMIT_MS} ms and was killed\n`);
    }
  };
  const loaderFor = (endpoints: readonly string[]) => ({
    command: process.execPath,
    args: [LOADER, "raftkv", endpoints.join(",")],
  });
  try {
    if (build === null) {
      const started = await startCluster(
        home,
        { nodes, clientPort: 0, peerPort: 0 },
        { program: RAFTKV, env },
      );
      await waitUntilServing(started, { limitMs: START_LIMIT_MS, signal });
    } else {
      const flags = ["--detach", `--dir=${home}`, `--nodes=${nodes}`, "--client-port=0", "--peer-port=0"];
      await promisify(execFile)(build.node, [commandOf(build), "cluster", "start", ...flags], { env });
    }
    signal.throwIfAborted();
    const addresses = new Map(readCluster(home)?.nodes.map(({ name, client }) => [name, client]));
    const address = (name: string): string => {
      const found = addresses.get(name);
      if (found === undefined) throw new SideError(`there is no node ${name}`);
      return found;
    };
    const all = [...addresses.values()];
    return {
      loader: loaderFor(all),
      loaderOf: (names) => loaderFor(names.map(address)),
      pids: () => pidsOf(home),
      counters: () => countersOf(all),
      leader: () => findLeader(addresses),
      signal: (name, kind) => signalNode(home, name, kind),
      restart: async (name) => {
        if (build !== null) throw new SideError("a node that the command started cannot be restarted here");
        await startNode(home, name, START_LIMIT_MS, { program: RAFTKV, env });
      },
      address,
      isServing: async (name) => (await probeReady(address(name), PROBE_TIMEOUT_MS)).ok,
      stop,
    };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** Preloads the profiler as a module, because Node.js 20 does not accept --cpu-prof in NODE_OPTIONS. */
async function withProfiler(
  env: NodeJS.ProcessEnv,
  profileDirectory: string | null,
): Promise<NodeJS.ProcessEnv> {
  if (profileDirectory === null) return env;
  await mkdir(profileDirectory, { recursive: true });
  const options = [env["NODE_OPTIONS"], `--import=${PROFILER}`];
  return {
    ...env,
    NODE_OPTIONS: options.filter((option) => option !== undefined).join(" "),
    RAFTKV_BENCH_PROFILE_DIR: profileDirectory,
  };
}

async function countersOf(addresses: readonly string[]): Promise<ServerCounters> {
  const found = await Promise.all(addresses.map((address) => scrape(address, COUNTERS)));
  return {
    fsyncs: found.map(([fsyncs = 0]) => fsyncs),
    lagMicros: lateMicros(found.map(([, most = 0]) => most)),
  };
}

function lateMicros(seconds: readonly number[]): number {
  return Math.max(0, Math.max(...seconds) * 1e6 - LOOK_MICROS);
}

function pidsOf(home: string): Map<string, number> {
  const nodes = readCluster(home)?.nodes ?? [];
  return new Map(nodes.flatMap(({ name, pid }) => (pid === null ? [] : [[name, pid]])));
}

function signalNode(home: string, name: string, signal: NodeJS.Signals): void {
  const pid = pidsOf(home).get(name);
  if (pid === undefined) throw new SideError(`${name} does not run`);
  try {
    process.kill(pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}

async function findLeader(addresses: ReadonlyMap<string, string>): Promise<string> {
  const found = await Promise.all(
    [...addresses].map(async ([name, address]) => {
      const status = await probeStatus(address, { timeoutMs: PROBE_TIMEOUT_MS });
      return status.ok && status.value.role === "leader" ? name : null;
    }),
  );
  const leader = found.find((name) => name !== null);
  if (leader === undefined || leader === null) throw new Error("nobody leads");
  return leader;
}
