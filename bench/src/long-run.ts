import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { folderBytes, p99Of, putLoad } from "./growth-load.js";
import type { Subject } from "./growth-load.js";
import { ownBytes } from "./meters/processes.js";
import { watchStolen } from "./meters/stolen.js";
import type { Progress } from "./progress.js";
import type { GrowthResults, LongSample } from "./report/growth-tables.js";
import { addressesOf } from "./running.js";

const SHARE = 0.7;
const SLICE_SECONDS = 10;
const CLIENTS_MAX = 1024;
/** V8 keeps compiling for about this long. A limit measured earlier would be too low. */
const WARMUP_SECONDS = 60;
const LIMIT_SECONDS = 10;
/** The best round counts, because a busy host can only make the limit seem lower. */
const LIMIT_ROUNDS = 4;
const COMPACTION_MS = 60_000;
/** Five minutes of history stay readable, as in many etcd clusters. */
const KEPT_COMPACTIONS = 5;

/**
 * Sends puts at 70 % of the cluster's maximum rate for `minutes`, to show whether latency, memory and disk usage stay
 * flat. History older than five minutes is compacted every minute, as in production.
 */
export async function runLong(
  subject: Subject,
  { clients, minutes }: { readonly clients: number; readonly minutes: number },
  progress: Progress,
  signal: AbortSignal,
): Promise<NonNullable<GrowthResults["long"]>> {
  await putLoad(subject, { clients, seconds: WARMUP_SECONDS }, progress);
  let limit = 0;
  for (let round = 0; round < LIMIT_ROUNDS; round++) {
    const { result } = await putLoad(subject, { clients, seconds: LIMIT_SECONDS }, progress);
    limit = Math.max(limit, result.operations / result.seconds);
  }
  const rate = Math.floor(limit * SHARE);
  const compactor = await Compactor.connect(subject);
  try {
    const samples: LongSample[] = [];
    const begin = performance.now();
    const minuteNow = (): number => (performance.now() - begin) / 60_000;
    let diskBytes = 0;
    while (minuteNow() < minutes) {
      signal.throwIfAborted();
      // Disk usage is sampled only once a minute, because listing thousands of files takes noticeable CPU time.
      if (await compactor.turn()) diskBytes = await folderBytes(subject.folder);
      samples.push(await slice(subject, { minute: minuteNow(), rate, diskBytes }, progress));
    }
    return { limit, rate, samples };
  } finally {
    await compactor.close();
  }
}

async function slice(
  subject: Subject,
  { minute, rate, diskBytes }: { readonly minute: number; readonly rate: number; readonly diskBytes: number },
  progress: Progress,
): Promise<LongSample> {
  const stolenShare = watchStolen();
  const load = { mode: "open", clients: CLIENTS_MAX, ratePerSecond: rate, warmupSeconds: 0 } as const;
  const measured = await putLoad(subject, { ...load, seconds: SLICE_SECONDS }, progress);
  return {
    minute,
    perSecond: measured.result.operations / measured.result.seconds,
    p99: p99Of(measured),
    residentBytes: measured.servers.peakResidentBytes,
    ownBytes: Math.max(...[...subject.running.pids().values()].map(ownBytes)),
    diskBytes,
    lagMicros: measured.servers.lagMicros ?? 0,
    usualLagMicros: measured.servers.usualLagMicros ?? 0,
    stolenShare: stolenShare(),
    errors: Object.values(measured.result.errors).reduce((sum, count) => sum + count, 0),
  };
}

/** Records a revision every minute, and compacts the history up to the revision of five minutes ago. */
class Compactor {
  readonly #client: Client;
  readonly #revisions: number[] = [];
  #dueMs = 0;

  private constructor(client: Client) {
    this.#client = client;
  }

  static async connect({ running }: Subject): Promise<Compactor> {
    const endpoints = addressesOf(running);
    return new Compactor(await connect({ endpoints }));
  }

  /** Does the minute's work if it is due, and returns whether it was due. */
  async turn(): Promise<boolean> {
    const nowMs = performance.now();
    if (nowMs < this.#dueMs) return false;
    this.#dueMs = nowMs + COMPACTION_MS;
    const { revision } = await this.#client.put("compaction", "");
    this.#revisions.push(revision);
    if (this.#revisions.length > KEPT_COMPACTIONS)
      await this.#client.compact(this.#revisions.shift() ?? revision);
    return true;
  }

  close(): Promise<void> {
    return this.#client.close();
  }
}
