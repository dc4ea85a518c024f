import type { SideName } from "../sides/side.js";
import type { Measurement, Results, WorkloadResult } from "./results.js";

/** The medians over all rounds of one workload on one side. Latencies are in microseconds. */
export interface Cell {
  readonly rounds: number;
  readonly perSecond: number;
  readonly p50: number;
  readonly p99: number;
  readonly percentiles: readonly (readonly [number, number])[];
  readonly sendLagMicros: number;
  /** The CPU time of all servers together, per operation. */
  readonly serverMicros: number;
  readonly share: number | null;
  readonly loaderMicros: number;
  readonly writtenBytes: number;
  /** The syncs of all servers together, per operation, or null if the side does not count them. */
  readonly fsyncs: number | null;
  /** The longest event-loop delay in any round, or null if the side does not report it. */
  readonly lagMicros: number | null;
  readonly errors: number;
  /** Whether every round passed the check of syncs, or null if the check does not apply. */
  readonly synced: boolean | null;
}

export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = Math.floor(sorted.length / 2);
  if (sorted.length % 2 === 1) return sorted[middle] as number;
  return sorted.length === 0 ? 0 : ((sorted[middle - 1] as number) + (sorted[middle] as number)) / 2;
}

export function percentile(measurement: Pick<Measurement, "percentiles">, percent: number): number {
  return measurement.percentiles.find(([each]) => each === percent)?.[1] ?? 0;
}

/** Returns null if the side did not run the workload. */
export function cellOf(results: Results, workload: string, side: SideName): Cell | null {
  const found = results.measurements.filter((each) => each.workload === workload && each.side === side);
  const [first] = found;
  if (first === undefined) return null;
  const over = (of: (each: Measurement) => number): number => median(found.map(of));
  const perOperation = (of: (each: Measurement) => number): number =>
    over((each) => of(each) / Math.max(1, each.operations));
  const counted = found.every(({ servers }) => servers.fsyncs !== null);
  return {
    rounds: found.length,
    perSecond: over(({ perSecond }) => perSecond),
    p50: over((each) => percentile(each, 50)),
    p99: over((each) => percentile(each, 99)),
    percentiles: first.percentiles.map(([percent]) => [percent, over((each) => percentile(each, percent))]),
    sendLagMicros: over(({ sendLagMicros }) => sendLagMicros),
    serverMicros: perOperation(({ servers }) => servers.cpuSeconds * 1e6),
    share: first.share === null ? null : over(({ share }) => share ?? 0),
    loaderMicros: perOperation(({ loaderCpuSeconds }) => loaderCpuSeconds * 1e6),
    writtenBytes: perOperation(({ servers }) => servers.writtenBytes),
    fsyncs: counted
      ? perOperation(({ servers }) => (servers.fsyncs ?? []).reduce((sum, each) => sum + each, 0))
      : null,
    lagMicros: found.some(({ servers }) => servers.lagMicros === null)
      ? null
      : Math.max(...found.map(({ servers }) => servers.lagMicros ?? 0)),
    errors: found.reduce(
      (sum, { errors }) => sum + Object.values(errors).reduce((all, each) => all + each, 0),
      0,
    ),
    synced: found.some(({ synced }) => synced === null) ? null : found.every(({ synced }) => synced === true),
  };
}

/** The throughput of raftkv as a multiple of another side's. */
export interface Ratio {
  readonly ofMedians: number;
  /** The lowest ratio within a single round. A round lasts only seconds, so the machine's drift mostly cancels out. */
  readonly lowest: number;
  readonly highest: number;
}

/** Compares the throughput of `side` with that of `other`. Returns null if either side lacks the workload. */
export function ratioTo(
  results: Results,
  workload: string,
  other: SideName,
  side: SideName = "raftkv",
): Ratio | null {
  const rates = (name: SideName): number[] =>
    results.measurements
      .filter((each) => each.workload === workload && each.side === name)
      .map(({ perSecond }) => perSecond);
  return ratioOf(rates(side), rates(other));
}

/** Compares two lists of figures, which have one figure for each round. Returns null if there is no such pair. */
export function ratioOf(own: readonly number[], theirs: readonly number[]): Ratio | null {
  const ratios = own.flatMap((figure, round) =>
    (theirs[round] ?? 0) > 0 ? [figure / (theirs[round] as number)] : [],
  );
  if (ratios.length === 0) return null;
  return {
    ofMedians: median(own) / median(theirs),
    lowest: Math.min(...ratios),
    highest: Math.max(...ratios),
  };
}

/** Returns the largest VmRSS of any of the side's nodes during the puts, or 0 if no puts were measured. */
export function memoryOf(results: Results, side: SideName): number {
  const names = new Set(results.workloads.filter(({ countsMemory }) => countsMemory).map(({ name }) => name));
  const during = results.measurements.filter((each) => each.side === side && names.has(each.workload));
  return Math.max(0, ...during.map(({ servers }) => servers.peakResidentBytes));
}

/** Returns the sides that raftkv is compared with, in the order of the run. */
export function othersOf({ sides }: Results): SideName[] {
  return sides.map(({ name }) => name).filter((name) => name !== "raftkv");
}

export function titleOf({ sides }: Results, name: SideName): string {
  const side = sides.find((each) => each.name === name);
  return side?.title ?? name;
}

export interface Row {
  readonly workload: WorkloadResult;
  readonly cells: ReadonlyMap<SideName, Cell>;
}

/** Returns a row for each workload that at least one side ran. */
export function rowsOf(results: Results): Row[] {
  return results.workloads.flatMap((workload) => {
    const cells = new Map<SideName, Cell>();
    for (const { name } of results.sides) {
      const cell = cellOf(results, workload.name, name);
      if (cell !== null) cells.set(name, cell);
    }
    return cells.size === 0 ? [] : [{ workload, cells }];
  });
}
