import { setTimeout as delay } from "node:timers/promises";
import { ApiServer } from "../kubernetes/api-server.js";
import { runScenario } from "../kubernetes/scenario.js";
import { JOB_DEFAULTS, OVERDUE } from "../loader/protocol.js";
import { measureJob, percentilesOf } from "../measure.js";
import { timeProcess } from "../meters/processes.js";
import { httpText } from "../meters/scrape.js";
import { ServerMeter } from "../meters/server-use.js";
import type { ServerUse } from "../meters/server-use.js";
import type { Progress } from "../progress.js";
import type { Figures } from "../report/light-table.js";
import { median, percentile } from "../report/summary.js";
import { addressesOf, withFolder, withLoaders } from "../running.js";
import { commandOf, plainEnvironment } from "../sides/raftkv.js";
import type { Build } from "../sides/raftkv.js";
import type { RunningSide } from "../sides/side.js";
import type { LightOptions, LoadName } from "./options.js";

const MIB = 1024 * 1024;
/** V8 has compiled most of what Kubernetes needs by this run on the same nodes. */
const WARM_RUN = 5;
const FULL = { configMaps: 1_000, settleSeconds: 5, idleSeconds: 30, mixedSeconds: 10, commands: 15 };
/** Idle nodes are measured as they are monitored, at the interval of Prometheus's sample configuration. */
const SCRAPE_SECONDS = 15;
const QUICK = { configMaps: 20, settleSeconds: 0, idleSeconds: 1, mixedSeconds: 1, commands: 1 };

/** One contestant's fresh cluster, ready for a load. */
export interface Turn {
  readonly running: RunningSide;
  /** Null for etcd. */
  readonly build: Build | null;
  readonly options: LightOptions;
  readonly round: number;
  readonly progress: Progress;
  readonly signal: AbortSignal;
}

export const LOADS: Readonly<Record<LoadName, (turn: Turn) => Promise<Figures>>> = {
  kubernetes,
  idle,
  mixed,
  command,
  // The caller times the start of every cluster.
  start: () => Promise.resolve({}),
};

async function kubernetes({ options, progress, round, running, signal }: Turn): Promise<Figures> {
  const server = { program: options.apiServer, endpoints: addressesOf(running), signal };
  const scenario = { size: sizesOf(options).configMaps, onStep: (title: string) => progress.detail(title) };
  const run = (prefix: string) =>
    metered(running, () =>
      withFolder(options.directory, (directory) =>
        ApiServer.run({ ...server, directory, prefix }, (api) => runScenario(api, scenario)),
      ),
    );
  const [createSeconds, use] = await run("/registry");
  const fresh = {
    kubernetesCpu: use.cpuSeconds,
    kubernetesCreate: createSeconds,
    kubernetesMemory: use.peakResidentBytes / MIB,
  };
  if (round > options.warmRounds) return fresh;
  for (let count = 2; count < WARM_RUN; count += 1) await run(`/registry${count}`);
  const [warmCreate, warm] = await run(`/registry${WARM_RUN}`);
  return { ...fresh, warmCpu: warm.cpuSeconds, warmCreate };
}

async function idle({ options, running, signal }: Turn): Promise<Figures> {
  const { idleSeconds, settleSeconds } = sizesOf(options);
  const scrape = () =>
    Promise.all([...running.pids().keys()].map((name) => httpText(running.address(name), "/metrics")));
  await scrape();
  await delay(settleSeconds * 1000, undefined, { signal });
  const [, use] = await metered(running, async () => {
    for (let left = idleSeconds; left > 0; left -= SCRAPE_SECONDS) {
      await scrape();
      await delay(Math.min(left, SCRAPE_SECONDS) * 1000, undefined, { signal });
    }
  });
  return {
    idleCpu: use.cpuSeconds,
    idleMemory: use.peakResidentBytes / MIB,
    idleMapped: use.mappedBytes / MIB,
  };
}

function mixed({ options, progress, running, signal }: Turn): Promise<Figures> {
  const shape = { ...JOB_DEFAULTS, clients: 5, connections: 5, keys: 100 };
  const seconds = sizesOf(options).mixedSeconds;
  const job = { ...shape, mode: "open-watched", operation: "mixed", ratePerSecond: 100, seconds } as const;
  const cluster = withoutScrapes(running);
  return withLoaders(running.loader, { count: 1, signal }, async (loaders) => {
    await measureJob(cluster, loaders, { ...shape, mode: "fill", warmupSeconds: 0 }, progress);
    const { result, servers } = await measureJob(cluster, loaders, job, progress);
    // A few requests may still be queued when the window closes. They are not failures.
    const failed = Object.entries(result.errors).filter(([code]) => code !== OVERDUE);
    if (failed.length > 0) throw new Error(`requests failed: ${JSON.stringify(failed)}`);
    return {
      mixedCpu: servers.cpuSeconds,
      mixedP99: percentile({ percentiles: percentilesOf(result) }, 99) / 1000,
      mixedMemory: servers.peakResidentBytes / MIB,
    };
  });
}

async function command({ build, options, running, signal }: Turn): Promise<Figures> {
  const endpoints = addressesOf(running).join(",");
  const env = { ...plainEnvironment(), RAFTKV_ENDPOINTS: endpoints, ETCDCTL_ENDPOINTS: endpoints };
  const run = (...args: string[]) =>
    build === null
      ? timeProcess("etcdctl", args, { env, signal })
      : timeProcess(build.node, [commandOf(build), "kv", ...args], { env, signal });
  // The first calls fill the page cache and the cache of compiled code, as any earlier use of the command would.
  await run("put", "greeting", "hello");
  await run("get", "greeting");
  const gets: number[] = [];
  const bare: number[] = [];
  while (gets.length < sizesOf(options).commands) {
    const { seconds, stdout } = await run("get", "greeting");
    if (!stdout.includes("hello")) throw new Error(`the get printed "${stdout}"`);
    gets.push(seconds * 1000);
    if (build !== null)
      bare.push((await timeProcess(build.node, ["-e", "0"], { env, signal })).seconds * 1000);
  }
  return { commandMs: median(gets), ...(build === null ? {} : { bareMs: median(bare) }) };
}

function sizesOf({ quick }: LightOptions): typeof FULL {
  return quick ? QUICK : FULL;
}

/** The meter would scrape only raftkv, and that would distort a light load. */
function withoutScrapes(running: RunningSide): RunningSide {
  return { ...running, counters: () => Promise.resolve(null) };
}

async function metered<T>(running: RunningSide, work: () => Promise<T>): Promise<[T, ServerUse]> {
  const meter = new ServerMeter(withoutScrapes(running));
  try {
    return [await work(), await meter.read()];
  } finally {
    meter.stop();
  }
}
