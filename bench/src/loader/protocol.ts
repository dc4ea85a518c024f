/**
 * A job for a loader process. Jobs and reports are sent as lines of JSON, also to the Go loaders in bench/loader-go.
 */
export interface Job {
  /**
   * - `closed`: each client waits for a response before its next request. `closed-watched` also keeps a watch on
   *   each key.
   * - `fill`: every key is put once.
   * - `open`: requests are sent at a fixed rate. `open-watched` also keeps a watch on each key.
   * - `outage`: a closed loop that measures the gaps after the mark.
   * - `steady`: like `outage`, but without probes, and held to `ratePerSecond` unless that is 0. Only Go's loader has it.
   * - `watch`: one writer, and `clients` watchers.
   */
  readonly mode:
    | "closed"
    | "closed-watched"
    | "fill"
    | "open"
    | "open-watched"
    | "outage"
    | "steady"
    | "watch";
  readonly operation: Operation;
  readonly clients: number;
  readonly connections: number;
  readonly valueBytes: number;
  /** The number of distinct keys from `firstKey` on. They are picked at random, except that `fill` goes through them. */
  readonly keys: number;
  readonly firstKey: number;
  readonly warmupSeconds: number;
  readonly seconds: number;
  /** The request rate of an open loop. */
  readonly ratePerSecond: number;
  readonly timeoutMs: number;
  /** The time for which an outage job continues after the mark. */
  readonly afterMarkSeconds: number;
  readonly opsPerBatch: number;
  /** The maximum number of batches that the appender has in flight. */
  readonly pipelineSize: number;
  readonly rangeKeys: number;
}

export type Operation = "put" | "get" | "serializable-get" | "mixed" | "range" | "append";

/** A histogram, as pairs of [microseconds, count]. */
export type LatencyPairs = readonly (readonly [number, number])[];

export interface Outage {
  /** The time from the mark until a write that started after the mark was acknowledged, or -1 if none was. */
  readonly firstAckMicros: number;
  /** The longest time during which no write at all was acknowledged. */
  readonly gapMicros: number;
  /** The longest time that a single client waited between two acknowledgements. */
  readonly clientGapMicros: number;
}

export interface JobResult {
  readonly seconds: number;
  readonly operations: number;
  readonly latencies: LatencyPairs;
  /** The delays of an open loop's ticks. Latencies below these delays are not meaningful. */
  readonly sendLag: LatencyPairs;
  readonly errors: Readonly<Record<string, number>>;
  readonly cpuSeconds: number;
  /** The operations of each connection. Only closed loops count them. */
  readonly byConnection: readonly number[];
  readonly outage?: Outage;
}

export type Report =
  | { readonly kind: "ready" }
  | { readonly kind: "progress"; readonly operations: number }
  | { readonly kind: "measuring" }
  | { readonly kind: "recovered"; readonly at: number }
  | ({ readonly kind: "result" } & JobResult);

/** A message to the running job, which sets the mark (in microseconds since 1970) or stops the job. */
export type Control = { readonly mark: number } | { readonly stop: true };

/** The key in `errors` that counts the requests of an open loop that were still queued at the end. */
export const OVERDUE = "due, but not sent before the end";

export const JOB_DEFAULTS: Job = {
  mode: "closed",
  operation: "put",
  clients: 64,
  connections: 32,
  valueBytes: 256,
  keys: 100_000,
  firstKey: 0,
  warmupSeconds: 1,
  seconds: 5,
  ratePerSecond: 0,
  timeoutMs: 5_000,
  afterMarkSeconds: 0,
  opsPerBatch: 1,
  pipelineSize: 16,
  rangeKeys: 1_000,
};
