import type { Job, JobResult } from "./loader/protocol.js";
import { Latencies } from "./loader/latencies.js";
import type { LoaderGroup } from "./loader/group.js";
import { ServerMeter } from "./meters/server-use.js";
import type { ServerUse } from "./meters/server-use.js";
import type { Progress } from "./progress.js";
import type { RunningSide } from "./sides/side.js";
import type { Measurement } from "./report/results.js";

const PERCENTS = [1, 10, 25, 50, 75, 90, 95, 99, 99.5, 99.9, 99.99, 100];
/** The counts of puts and of syncs are read at slightly different times. */
const SYNC_TOLERANCE = 0.9;

export interface Measured {
  readonly result: JobResult;
  readonly servers: ServerUse;
}

/** Runs a job, and returns its result together with the resources that the servers used. */
export async function measureJob(
  side: RunningSide,
  loaders: LoaderGroup,
  job: Job,
  progress: Progress,
): Promise<Measured> {
  let meter: ServerMeter | null = null;
  const begin = performance.now();
  try {
    const result = await loaders.run(job, {
      onMeasuring: () => {
        meter = new ServerMeter(side);
      },
      onProgress: (operations) => {
        const seconds = ((performance.now() - begin) / 1000).toFixed(0);
        progress.detail(`${seconds} s, ${operations.toLocaleString("en-US")} operations`);
      },
      onRecovered: () => undefined,
    });
    const servers = await (meter ?? new ServerMeter(side)).read();
    return { result, servers };
  } catch (error) {
    stopMeter(meter);
    throw error;
  }
}

function stopMeter(meter: ServerMeter | null): void {
  meter?.stop();
}

export function percentilesOf(result: JobResult): readonly (readonly [number, number])[] {
  const latencies = new Latencies();
  latencies.add(result.latencies);
  return PERCENTS.map((percent) => [percent, latencies.percentile(percent)]);
}

export function toMeasurement(
  { result, servers }: Measured,
  job: Job,
  of: Pick<Measurement, "round" | "side" | "workload">,
): Measurement {
  const lag = new Latencies();
  lag.add(result.sendLag);
  return {
    ...of,
    operations: result.operations,
    seconds: result.seconds,
    perSecond: result.operations / result.seconds,
    percentiles: percentilesOf(result),
    sendLagMicros: lag.percentile(99),
    errors: result.errors,
    share: shareOf(result.byConnection),
    loaderCpuSeconds: result.cpuSeconds,
    servers,
    synced: isSynced(job, result, servers),
  };
}

function shareOf(byConnection: readonly number[]): number | null {
  const most = Math.max(0, ...byConnection);
  return byConnection.length < 2 || most === 0 ? null : Math.min(...byConnection) / most;
}

/**
 * Checks that the servers synced often enough for every acknowledged put to be durable on a majority. One sync can
 * cover at most `clients` puts, because each client waits for its own put. Returns null if the check does not apply.
 */
export function isSynced(
  { clients, mode, operation }: Job,
  { operations }: JobResult,
  { fsyncs }: ServerUse,
): boolean | null {
  if (fsyncs === null || operation !== "put" || mode === "watch") return null;
  const majority = Math.floor(fsyncs.length / 2) + 1;
  const counted = fsyncs.reduce((sum, count) => sum + count, 0);
  return counted >= (SYNC_TOLERANCE * majority * operations) / clients;
}
