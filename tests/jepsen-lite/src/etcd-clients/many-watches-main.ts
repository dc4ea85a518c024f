// `npm run check etcd-watches`: raftkv, and then etcd, hold many watches and leases through etcd's API. It prints their memory and lag.
// Exits 1 when raftkv loses an event or a lease; 2 for a wrong option.
import { parseArgs } from "node:util";
import { etcdMissing, versionOf } from "../etcd/etcd-processes.js";
import { leaderAmong, startEtcd, startRaftkv } from "./clusters.js";
import type { Cluster } from "./clusters.js";
import { ManyWatches } from "./many-watches.js";
import type { Size } from "./many-watches.js";

const USAGE =
  "usage: npm run check etcd-watches -- [--etcd PROGRAM] [--seconds 300] [--watches 10000] [--streams 100] [--leases 1000]";

const log = (line: string): void => void process.stdout.write(`${line}\n`);

function readArguments(): Size & { readonly etcd: string } {
  const { values } = parseArgs({
    options: {
      etcd: { type: "string", default: "etcd" },
      seconds: { type: "string", default: "300" },
      watches: { type: "string", default: "10000" },
      streams: { type: "string", default: "100" },
      leases: { type: "string", default: "1000" },
    },
  });
  const count = (name: keyof Size): number => {
    const value = Number(values[name]);
    if (!Number.isSafeInteger(value) || value < 1)
      throw new RangeError(`--${name} must be a whole number from 1`);
    return value;
  };
  const size = { seconds: count("seconds"), watches: count("watches"), streams: count("streams") };
  return { ...size, leases: count("leases"), etcd: values.etcd };
}

function spread(times: readonly number[]): string {
  const sorted = times.toSorted((a, b) => a - b);
  const at = (share: number): string =>
    (sorted[Math.floor(share * (sorted.length - 1))] ?? Number.NaN).toFixed(1);
  return `median ${at(0.5)} ms, p99 ${at(0.99)} ms, longest ${at(1)} ms`;
}

/** Returns whether all was kept. */
async function measure(name: string, cluster: Cluster, size: Size): Promise<boolean> {
  try {
    await leaderAmong(cluster.endpoints);
    const { eventMs, findings, loopLagMs, memory, puts, readMs } = await new ManyWatches(
      cluster.endpoints,
      size,
    ).run();
    const mib = (bytes: number): string => `${Math.round(bytes / 2 ** 20)} MiB`;
    log(
      `${name}: ${puts} puts, ${eventMs.length} events; ${findings.length === 0 ? "kept" : `BROKEN: ${findings.join("; ")}`}`,
    );
    log(
      `  largest member:   ${mib(memory.before)} before, ${mib(memory.peak)} at most, ${mib(memory.last)} at the end`,
    );
    log(`  local read:       ${spread(readMs)}`);
    log(`  put to its event: ${spread(eventMs)}`);
    if (loopLagMs !== null)
      log(
        `  event loop:       a timer of 10 ms took p99 ${loopLagMs.p99.toFixed(1)} ms in the worst 5 s, longest ${loopLagMs.max.toFixed(1)} ms`,
      );
    return findings.length === 0;
  } finally {
    await cluster.stop();
  }
}

async function main(): Promise<number> {
  let settings: ReturnType<typeof readArguments>;
  try {
    settings = readArguments();
  } catch (error) {
    process.stderr.write(`error: ${(error as Error).message}\n${USAGE}\n`);
    return 2;
  }
  const { etcd, leases, seconds, streams, watches } = settings;
  log(
    `${watches} watches on ${streams} streams and ${leases} leases, for ${seconds} s each, on three members`,
  );
  const isKept = await measure("raftkv", await startRaftkv(), settings);
  const missing = etcdMissing(etcd);
  if (missing === null) await measure(`etcd ${versionOf(etcd)}`, await startEtcd(etcd), settings);
  else log(`skipped: ${missing}`);
  return isKept ? 0 : 1;
}

process.exitCode = await main();
