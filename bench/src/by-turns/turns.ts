import type { LoaderGroup } from "../loader/group.js";
import { JOB_DEFAULTS } from "../loader/protocol.js";
import type { Job } from "../loader/protocol.js";
import { measureJob, percentilesOf } from "../measure.js";
import type { Measured } from "../measure.js";
import type { Progress } from "../progress.js";
import { millis, rate } from "../report/format.js";
import { median, percentile, ratioOf } from "../report/summary.js";
import { ratioCell } from "../report/tables.js";
import type { Table } from "../report/tables.js";
import { inTurns, withFolder, withLoaders } from "../running.js";
import type { RunningSide, Side } from "../sides/side.js";
import type { TurnOptions } from "./command.js";

const NODES = 3;
const CONNECTIONS = 2;
const AGAIN_SECONDS = 0.5;

export interface Cluster {
  readonly running: RunningSide;
  readonly loaders: LoaderGroup;
  readonly folder: string;
}

/** One row of a comparison. */
export interface Line {
  readonly title: string;
  readonly cluster: Cluster;
  readonly job: Partial<Job>;
}

/** Starts clusters and measures loads on them. Loads that are compared take turns. */
export class Turns {
  readonly options: TurnOptions;
  readonly progress: Progress;
  readonly signal: AbortSignal;

  constructor(options: TurnOptions, progress: Progress, signal: AbortSignal) {
    this.options = options;
    this.progress = progress;
    this.signal = signal;
  }

  withCluster<T>(
    side: Side | ((folder: string) => Side),
    body: (cluster: Cluster) => Promise<T>,
  ): Promise<T> {
    const { signal } = this;
    return withFolder(this.options.directory, async (folder) => {
      const running = await (typeof side === "function" ? side(folder) : side).start({
        directory: folder,
        nodes: NODES,
        signal,
        profileDirectory: null,
      });
      try {
        return await withLoaders(running.loader, { count: 1, signal }, (loaders) =>
          body({ running, loaders, folder }),
        );
      } finally {
        await running.stop();
      }
    });
  }

  measure(
    { running, loaders }: Pick<Cluster, "running" | "loaders">,
    shape: Partial<Job>,
  ): Promise<Measured> {
    this.signal.throwIfAborted();
    const connections = Math.min(CONNECTIONS, shape.clients ?? CONNECTIONS);
    const job = { ...JOB_DEFAULTS, connections, warmupSeconds: 0, seconds: this.options.seconds, ...shape };
    return measureJob(running, loaders, job, this.progress);
  }

  /**
   * Returns a table of medians, which counts records rather than batches. The last column compares each row with the
   * first row. Its range is of ratios within a round, because the machine's speed changes between rounds.
   */
  async compare(title: string, lines: readonly Line[]): Promise<Table> {
    const found = new Map(lines.map((line) => [line, [] as Measured[]]));
    // All loads are warmed up before any is measured, because V8 recompiles shared code when it meets a new load.
    for (const { cluster, job } of this.options.warmupSeconds > 0 ? lines : [])
      await this.measure(cluster, { ...job, seconds: this.options.warmupSeconds });
    for (let round = 0; round < this.options.rounds; round += 1) {
      for (const line of inTurns(lines, round))
        found
          .get(line)
          ?.push(await this.measure(line.cluster, { warmupSeconds: AGAIN_SECONDS, ...line.job }));
    }
    const figures = [...found].map(([line, rounds]) => figuresOf(line, rounds));
    const base = figures[0]?.rates ?? [];
    const rows = figures.map(({ cells, rates }) => [...cells, ratioCell(ratioOf(rates, base))]);
    const head = [
      "load",
      "operations a second",
      "range of the rounds",
      "p50 ms",
      "p99 ms",
      "CPU µs, servers",
      "failed",
      "rate : first row",
    ];
    return { title, head, rows };
  }
}

export function latencyOf({ result }: Measured, percent: number): number {
  return percentile({ percentiles: percentilesOf(result) }, percent);
}

function figuresOf({ job, title }: Line, rounds: readonly Measured[]): { cells: string[]; rates: number[] } {
  const counted = ({ result }: Measured): number => result.operations * (job.opsPerBatch ?? 1);
  const rates = rounds.map((round) => counted(round) / round.result.seconds);
  const failed = rounds.flatMap(({ result }) => Object.values(result.errors));
  const cells = [
    title,
    rate(median(rates)),
    `${rate(Math.min(...rates))} to ${rate(Math.max(...rates))}`,
    ...[50, 99].map((percent) => millis(median(rounds.map((round) => latencyOf(round, percent))))),
    median(rounds.map((round) => (round.servers.cpuSeconds * 1e6) / counted(round))).toFixed(1),
    String(failed.reduce((sum, count) => sum + count, 0)),
  ];
  return { cells, rates };
}
