import { log, option, runProgram } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { etcdMissing, versionOf } from "@raftkv/kit/harness/etcd-processes";
import { leaderAmong, startEtcd, startRaftkv } from "./clusters.js";
import type { Cluster } from "./clusters.js";
import { ManyWatches } from "./many-watches.js";
import type { Size } from "./many-watches.js";

const OPTIONS = {
  etcd: option.text("the etcd program", "etcd"),
  seconds: option.integer("the duration for each system", 300),
  watches: option.integer("watches in total", 10_000),
  streams: option.integer("gRPC streams that carry the watches", 100),
  leases: option.integer("leases to keep alive", 1_000),
};
type Settings = Values<typeof OPTIONS>;

function spread(times: readonly number[]): string {
  const sorted = times.toSorted((a, b) => a - b);
  const at = (share: number): string =>
    (sorted[Math.floor(share * (sorted.length - 1))] ?? Number.NaN).toFixed(1);
  return `median ${at(0.5)} ms, p99 ${at(0.99)} ms, longest ${at(1)} ms`;
}

/** Returns whether every event and lease survived. */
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

async function check(settings: Settings): Promise<boolean> {
  const { etcd, leases, seconds, streams, watches } = settings;
  log(
    `${watches} watches on ${streams} streams and ${leases} leases, for ${seconds} s each, on three members`,
  );
  const isKept = await measure("raftkv", await startRaftkv(), settings);
  const missing = etcdMissing(etcd);
  if (missing === null) await measure(`etcd ${versionOf(etcd)}`, await startEtcd(etcd), settings);
  else log(`skipped: ${missing}`);
  return isKept;
}

process.exitCode = await runProgram({
  name: "check etcd-watches",
  about: `Holds many watches and leases through etcd's API, first on raftkv and then on etcd, and prints memory use and
lag. Fails if raftkv loses an event or a lease.`,
  options: OPTIONS,
  run: check,
});
