import { opNamesOf } from "@raftkv/node/internal/light";
import { bucketsBetween, bucketsTogether, quantile } from "./metrics-text.js";
import type { Buckets } from "./metrics-text.js";
import type { NodeSample } from "./sample.js";

/** The figures of one node. A number is null if the node is down, and a rate is null until there are two samples. */
export interface NodeFigures {
  readonly name: string | null;
  readonly endpoint: string;
  readonly reachable: boolean;
  /** The reason why the node is unreachable, or null. */
  readonly reason: string | null;
  readonly role: string | null;
  readonly witness: boolean | null;
  readonly term: number | null;
  readonly commit: number | null;
  readonly applied: number | null;
  /** The number of the leader's entries that this node has not acknowledged, or 0 for the leader. */
  readonly lagEntries: number | null;
  readonly writesPerSecond: number | null;
  readonly readsPerSecond: number | null;
  readonly syncP99Ms: number | null;
  readonly storeBytes: number | null;
  readonly keys: number | null;
  readonly logBytes: number | null;
  readonly memoryBytes: number | null;
  /** 100 means one full processor. */
  readonly cpuPercent: number | null;
  readonly eventLoopP99Ms: number | null;
  readonly clients: number | null;
  readonly watches: number | null;
}

export interface ClusterFigures {
  readonly time: string;
  readonly clusterId: string | null;
  readonly leader: string | null;
  readonly term: number | null;
  readonly nodesReached: number;
  readonly nodesKnown: number;
  /** The rates of completed requests, summed over all nodes. */
  readonly writesPerSecond: number | null;
  readonly readsPerSecond: number | null;
  /** The rate of failed requests, excluding NOT_LEADER redirects. */
  readonly errorsPerSecond: number | null;
  readonly writeP50Ms: number | null;
  readonly writeP99Ms: number | null;
  readonly readP50Ms: number | null;
  readonly readP99Ms: number | null;
  /** The three stream figures come from the leader. */
  readonly streams: number | null;
  readonly streamBytes: number | null;
  readonly recordsPerSecond: number | null;
  readonly nodes: readonly NodeFigures[];
  /** The nodes that are up, but that the rates leave out, because their metrics are missing at an end of the interval. */
  readonly missing: readonly string[];
}

const WRITES = opNamesOf("write");
const READS = opNamesOf("read");
const ANSWERS = "raftkv_client_answers_total";
/** The requests of etcd's API, the console and any further protocol. */
const SERVED = "raftkv_service_requests_total";
const REFUSALS = "raftkv_client_refusals_total";

/** Two samples of the same process, from which rates are computed. */
interface SamplePair {
  readonly before: NodeSample;
  readonly now: NodeSample;
  readonly seconds: number;
}

function pairWithPrevious(before: readonly NodeSample[], now: NodeSample): SamplePair | null {
  const previous = before.find(({ row }) => row.endpoint === now.row.endpoint);
  if (previous === undefined || previous.metrics === null || now.metrics === null) return null;
  // A new pid means that the node restarted and reset its counters, so no rates can be computed.
  if (previous.row.status?.pid !== now.row.status?.pid) return null;
  const seconds = (now.atMs - previous.atMs) / 1_000;
  return seconds > 0 ? { before: previous, now, seconds } : null;
}

type CounterReader = (sample: NodeSample) => number;

function perSecond(pair: SamplePair | null, read: CounterReader): number | null {
  return pair === null ? null : Math.max(0, read(pair.now) - read(pair.before)) / pair.seconds;
}

const servedOf = ({ metrics }: NodeSample, kind: string): number => metrics?.sum(SERVED, "kind", [kind]) ?? 0;
const writesOf: CounterReader = (sample) =>
  (sample.metrics?.sum(ANSWERS, "operation", WRITES) ?? 0) + servedOf(sample, "write");
const readsOf: CounterReader = (sample) =>
  (sample.metrics?.sum(ANSWERS, "operation", READS) ?? 0) + servedOf(sample, "read");
const errorsOf: CounterReader = (sample) => {
  const byCode = [...(sample.metrics?.byLabel(REFUSALS, "code") ?? [])].filter(
    ([code]) => code !== "NOT_LEADER",
  );
  return byCode.reduce((total, [, count]) => total + count, servedOf(sample, "failed"));
};
const recordsOf: CounterReader = ({ metrics }) => metrics?.value("raftkv_stream_records_total") ?? 0;
const cpuOf: CounterReader = ({ metrics }) => metrics?.value("process_cpu_seconds_total") ?? 0;

function bucketsOf(pair: SamplePair | null, name: string): Buckets {
  const now = pair?.now.metrics?.buckets(name);
  const before = pair?.before.metrics?.buckets(name);
  return now === undefined || before === undefined ? { bounds: [], counts: [] } : bucketsBetween(before, now);
}

function inMs(seconds: number | null): number | null {
  return seconds === null ? null : seconds * 1_000;
}

/** Returns each member's lag. It comes from the leader's metrics, so it is known even for members that are down. */
function lagsOf(leader: NodeSample | undefined): ReadonlyMap<string, number> {
  const lags = new Map(leader?.metrics?.byLabel("raftkv_follower_lag_entries", "follower") ?? []);
  const name = leader?.row.name ?? null;
  if (name !== null) lags.set(name, 0);
  return lags;
}

function nodeFigures(
  sample: NodeSample,
  pair: SamplePair | null,
  lags: ReadonlyMap<string, number>,
): NodeFigures {
  const { metrics, row } = sample;
  const { endpoint, name, reachable, reason, status } = row;
  const value = (metric: string): number | null => metrics?.value(metric) ?? null;
  const latest = value("raftkv_store_latest_bytes");
  const history = value("raftkv_store_history_bytes");
  const cpu = perSecond(pair, cpuOf);
  return {
    name,
    endpoint,
    reachable,
    reason,
    role: status?.role ?? null,
    witness: status?.witness ?? null,
    term: status?.term ?? null,
    commit: status?.commitIndex ?? null,
    applied: status?.appliedIndex ?? null,
    lagEntries: lags.get(name ?? "") ?? null,
    writesPerSecond: perSecond(pair, writesOf),
    readsPerSecond: perSecond(pair, readsOf),
    syncP99Ms: inMs(quantile(bucketsOf(pair, "raftkv_wal_sync_seconds"), 0.99)),
    storeBytes: latest === null || history === null ? null : latest + history,
    keys: value("raftkv_store_keys"),
    logBytes: value("raftkv_wal_bytes"),
    memoryBytes: value("process_resident_memory_bytes"),
    cpuPercent: cpu === null ? null : cpu * 100,
    eventLoopP99Ms: inMs(value("nodejs_eventloop_lag_p99_seconds")),
    clients: value("raftkv_client_connections"),
    watches: value("raftkv_watches"),
  };
}

function sumOfKnown(parts: readonly (number | null)[]): number | null {
  const known = parts.filter((part) => part !== null);
  return known.length === 0 ? null : known.reduce((total, part) => total + part, 0);
}

/** @param before the previous sample, for computing rates. It is empty the first time. */
export function figuresOf(before: readonly NodeSample[], now: readonly NodeSample[]): ClusterFigures {
  const pairs = now.map((sample) => pairWithPrevious(before, sample));
  // If two nodes claim to be the leader, the one with the higher term wins.
  const [leader] = now
    .filter(({ row }) => row.status?.role === "leader")
    .sort((a, b) => (b.row.status?.term ?? 0) - (a.row.status?.term ?? 0));
  const lags = lagsOf(leader);
  const latency = (name: string, share: number): number | null =>
    inMs(quantile(bucketsTogether(pairs.map((pair) => bucketsOf(pair, name))), share));
  const streams = leader?.metrics?.value("raftkv_streams") ?? null;
  const terms = now.flatMap(({ row }) => row.status?.term ?? []);
  return {
    time: new Date().toISOString(),
    clusterId: now.map(({ row }) => row.status?.clusterId ?? null).find((id) => id !== null) ?? null,
    leader: leader?.row.name ?? null,
    term: terms.length === 0 ? null : Math.max(...terms),
    nodesReached: now.filter(({ row }) => row.reachable).length,
    nodesKnown: now.length,
    writesPerSecond: sumOfKnown(pairs.map((pair) => perSecond(pair, writesOf))),
    readsPerSecond: sumOfKnown(pairs.map((pair) => perSecond(pair, readsOf))),
    errorsPerSecond: sumOfKnown(pairs.map((pair) => perSecond(pair, errorsOf))),
    writeP50Ms: latency("raftkv_write_seconds", 0.5),
    writeP99Ms: latency("raftkv_write_seconds", 0.99),
    readP50Ms: latency("raftkv_read_seconds", 0.5),
    readP99Ms: latency("raftkv_read_seconds", 0.99),
    streams,
    streamBytes: leader?.metrics?.value("raftkv_stream_bytes") ?? null,
    recordsPerSecond:
      leader === undefined || streams === null
        ? null
        : perSecond(pairWithPrevious(before, leader), recordsOf),
    nodes: now.map((sample, at) => nodeFigures(sample, pairs[at] ?? null, lags)),
    missing: now.flatMap(({ row }, at) =>
      before.length > 0 && row.reachable && pairs[at] === null ? (row.name ?? row.endpoint) : [],
    ),
  };
}
