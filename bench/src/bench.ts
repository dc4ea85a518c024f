// `npm run bench`: runs the same heavy loads on raftkv and on its peers, in turns.
import { ABOUT, OPTIONS, QUICK } from "./bench-options.js";
import type { BenchOptions } from "./bench-options.js";
import { EXIT_FAILED, runCommand } from "./command.js";
import type { LoaderGroup } from "./loader/group.js";
import { JOB_DEFAULTS } from "./loader/protocol.js";
import { describeThisRun, measureDiskSyncs } from "./machine.js";
import { measureJob, toMeasurement } from "./measure.js";
import { untilCalm } from "./meters/processes.js";
import { summarizeProfiles } from "./profile/summary.js";
import { Progress } from "./progress.js";
import { saveResults } from "./report/files.js";
import { plainTable } from "./report/plain.js";
import { RESULTS_FORMAT } from "./report/results.js";
import type { Measurement, Results } from "./report/results.js";
import { median } from "./report/summary.js";
import { costTable, describeMachine, latencyTable, memoryTable, speedTable } from "./report/tables.js";
import { inTurns, installedSides, withFolder, withLoaders, withSide } from "./running.js";
import { earlierBuild } from "./sides/earlier-build.js";
import { throughEtcdApi } from "./sides/etcd-api.js";
import { SIDES } from "./sides/index.js";
import type { RunningSide, Side, SideName } from "./sides/side.js";
import { overConnections } from "./workloads/closed.js";
import type { Workload, WorkloadContext } from "./workloads/workload.js";

const DISK_SECONDS = 0.2;
const FILL_CLIENTS = 256;
/** A fill of large values has fewer clients, so that its puts do not time out. */
const FILL_BYTES = 4 * 1024 * 1024;
const AGAIN_SECONDS = 0.5;

async function main(options: BenchOptions, signal: AbortSignal): Promise<number> {
  // etcd runs first, because the open loop's rate is half of etcd's best rate.
  const wanted = (["etcd", "raftkv", "grpc"] as const).filter(
    (name) => name === "raftkv" || options.peers.includes(name),
  );
  const named = wanted.map((name) => SIDES[name]);
  const before = options.before === null ? [] : [await earlierBuild(options.before)];
  const sides = await installedSides(
    [...named, ...before].map((side) => (options.etcdApi ? throughEtcdApi(side) : side)),
  );
  const workloads = options.workloads.flatMap((workload) =>
    overConnections(workload, options.eachConnections),
  );
  const results = await withFolder(options.directory, (folder) =>
    new Bench({ ...options, workloads }, sides, folder, signal).run(),
  );
  await tell(results, options);
  return results.measurements.length > 0 ? 0 : EXIT_FAILED;
}

/** A side and its cluster, which stays up for the whole run. */
interface Contender {
  readonly side: Side;
  readonly running: RunningSide;
  readonly loaders: LoaderGroup;
  /** The leader when the loader started, or null if unknown. etcd's loader connects only to this node. */
  readonly leader: string | null;
  /** The first key of each set of keys that has been filled. */
  readonly filled: Set<number>;
}

/**
 * Keeps all clusters running and moves each workload from side to side every few seconds. The speed of a shared machine
 * changes within minutes, and short turns make such changes affect all sides equally.
 */
class Bench {
  readonly #options: BenchOptions;
  readonly #sides: readonly Side[];
  readonly #directory: string;
  readonly #signal: AbortSignal;
  readonly #progress: Progress;
  readonly #measurements: Measurement[] = [];
  readonly #diskSyncs: number[] = [];
  #openRate: number | null;

  constructor(options: BenchOptions, sides: readonly Side[], directory: string, signal: AbortSignal) {
    this.#options = options;
    this.#openRate = options.openRate;
    this.#sides = sides.filter((side) => options.workloads.some((workload) => this.#can(side, workload)));
    this.#directory = directory;
    this.#signal = signal;
    const windows = options.workloads.flatMap((workload) =>
      this.#sides.filter((side) => this.#can(side, workload)),
    );
    this.#progress = new Progress(this.#sides.length + windows.length * options.rounds);
  }

  async run(): Promise<Results> {
    const origin = describeThisRun();
    try {
      await this.#withAll(this.#sides, [], (contenders) => this.#compare(contenders));
    } finally {
      this.#progress.stop();
    }
    const { keys, loaders, nodes, quick, rounds, seconds, warmupSeconds, workloads } = this.#options;
    return {
      format: RESULTS_FORMAT,
      ...origin,
      settings: {
        rounds,
        seconds,
        warmupSeconds,
        keys,
        loaders,
        nodes,
        quick,
        openRate: this.#openRate ?? 0,
      },
      diskSyncsPerSecond: this.#diskSyncs,
      sides: this.#sides.map((side) => {
        const { name, title } = side;
        const connections = this.#options.connections[name];
        return { name, title, version: side.version(), connections };
      }),
      workloads: workloads.map((workload) => {
        const { countsMemory, name, title, unit } = workload;
        const { clients, operation, valueBytes } = workload.job(this.#context("raftkv"));
        return {
          name,
          title,
          unit,
          countsMemory,
          clients,
          putBytes: operation === "put" ? valueBytes : null,
        };
      }),
      measurements: this.#measurements,
    };
  }

  #can(side: Side, workload: Workload): boolean {
    return side.can(workload.job(this.#context(side.name)));
  }

  #context(side: SideName): WorkloadContext {
    const connectionsMax = this.#options.connections[side];
    return { ...this.#options, connectionsMax, openRate: this.#openRate ?? 0 };
  }

  /** Nests the clusters' lifetimes, so that each cluster is stopped even if a later one fails to start. */
  async #withAll(
    [side, ...others]: readonly Side[],
    started: readonly Contender[],
    body: (contenders: readonly Contender[]) => Promise<void>,
  ): Promise<void> {
    if (side === undefined) return body(started);
    const { nodes, profileDirectory } = this.#options;
    const options = { directory: this.#directory, nodes, signal: this.#signal, profileDirectory };
    const count = side.name === "raftkv" ? this.#options.loaders : 1;
    await withSide(side, options, (running) =>
      withLoaders(running.loader, { count, signal: this.#signal }, async (loaders) => {
        const contender = {
          side,
          running,
          loaders,
          leader: await leaderOf(running),
          filled: new Set<number>(),
        };
        await this.#warmUp(contender);
        await this.#withAll(others, [...started, contender], body);
      }),
    );
  }

  /** Loads a fresh cluster before any measurement, so that V8 has compiled the hot code. */
  async #warmUp({ side, running, loaders }: Contender): Promise<void> {
    const { freshWarmupSeconds: seconds, keys, profileDirectory } = this.#options;
    this.#progress.begin(`${side.title}: warm-up`);
    const connections = this.#options.connections[side.name];
    const job = { ...JOB_DEFAULTS, warmupSeconds: 0, seconds, keys, connections };
    await measureJob(running, loaders, job, this.#progress);
    if (side.name === "raftkv" && profileDirectory !== null) {
      for (const name of running.pids().keys()) running.signal(name, "SIGUSR2");
    }
    this.#progress.done();
  }

  async #compare(contenders: readonly Contender[]): Promise<void> {
    for (const workload of this.#options.workloads) {
      const able = contenders.filter(({ side }) => this.#can(side, workload));
      for (const contender of able) await this.#prepare(contender, workload);
      this.#diskSyncs.push(await measureDiskSyncs(this.#directory, DISK_SECONDS));
      for (let round = 1; round <= this.#options.rounds; round += 1) {
        for (const contender of inTurns(able, round)) await this.#measure(contender, workload, round);
      }
    }
  }

  async #prepare(contender: Contender, workload: Workload): Promise<void> {
    const { filled, side, running, loaders } = contender;
    const job = workload.job(this.#context(side.name));
    if (job.mode === "open") this.#openRate ??= this.#halfOfBest(side);
    if (!workload.needsKeys || filled.has(job.firstKey)) return;
    const clients = Math.min(FILL_CLIENTS, FILL_BYTES / job.valueBytes);
    await measureJob(running, loaders, { ...job, mode: "fill", clients, warmupSeconds: 0 }, this.#progress);
    filled.add(job.firstKey);
  }

  async #measure(
    { leader, side, running, loaders }: Contender,
    workload: Workload,
    round: number,
  ): Promise<void> {
    this.#signal.throwIfAborted();
    this.#progress.begin(`${workload.title}, round ${round}: ${side.title}`);
    if ((await leaderOf(running)) !== leader)
      this.#progress.say(`${side.title}: ${leader} leads no more; its requests may take a longer way now`);
    const context = this.#context(side.name);
    // The first round compiles the workload's code. Later rounds need only a short warm-up.
    const warmupSeconds =
      round === 1 ? context.warmupSeconds : Math.min(context.warmupSeconds, AGAIN_SECONDS);
    const job = workload.job({ ...context, warmupSeconds });
    if (job.mode === "open" && job.ratePerSecond === 0) {
      this.#progress.say(
        `${workload.title} is skipped: no puts were measured before; --open-rate sets a rate`,
      );
    } else {
      const measured = await measureJob(running, loaders, job, this.#progress);
      await untilCalm([...running.pids().values()]);
      const found = toMeasurement(measured, job, { round, side: side.name, workload: workload.name });
      this.#measurements.push(found);
      const p99 = found.percentiles.find(([percent]) => percent === 99)?.[1] ?? 0;
      this.#progress.say(
        `${side.title.padEnd(10)} ${workload.title}: ${Math.round(found.perSecond)}/s, p99 ${(p99 / 1000).toFixed(2)} ms`,
      );
    }
    this.#progress.done();
  }

  /** Returns half of the side's best median rate of ordinary puts, or null if no puts were measured. */
  #halfOfBest(side: Side): number | null {
    const ordinary = new Set(
      this.#options.workloads.flatMap(({ isByClients, name, unit }) =>
        isByClients === true && unit === "puts" ? [name] : [],
      ),
    );
    const rates = [...ordinary].flatMap((name) => {
      const rounds = this.#measurements.filter((each) => each.side === side.name && each.workload === name);
      return rounds.length === 0 ? [] : [median(rounds.map(({ perSecond }) => perSecond))];
    });
    return rates.length === 0 ? null : Math.round(Math.max(...rates) / 2);
  }
}

/** Returns null if the side does not report a leader. */
function leaderOf(running: RunningSide): Promise<string | null> {
  return running.leader().catch(() => null);
}

async function tell(
  results: Results,
  { etcdApi, outDirectory, profileDirectory }: BenchOptions,
): Promise<void> {
  const name = etcdApi ? "etcd-api" : "results";
  const json = await saveResults(outDirectory, name, results);
  process.stdout.write(`\n${describeMachine(results)}\n`);
  for (const table of [speedTable, latencyTable, memoryTable, costTable])
    process.stdout.write(plainTable(table(results)));
  process.stdout.write(`\n${json} has the figures.\n`);
  if (profileDirectory !== null)
    process.stdout.write(`${summarizeProfiles(profileDirectory)} sums up the profiles.\n`);
}

await runCommand({ name: "bench", about: ABOUT, options: OPTIONS, quick: QUICK, run: main });
