import { setMaxListeners } from "node:events";
import { setTimeout as pause } from "node:timers/promises";
import { GrpcClient, KV, Lease, Watch } from "@raftkv/etcd";
import type { Id } from "@raftkv/etcd";
import { httpGet, until } from "@raftkv/kit";

const TTL_SECONDS = 15;
/** clientv3 renews a lease at the same interval. */
const RENEW_EVERY_MS = (TTL_SECONDS * 1_000) / 3;
const PUTS_A_SECOND = 100;
const PROBE_EVERY_MS = 50;
const SAMPLE_EVERY_MS = 5_000;

export interface Size {
  readonly watches: number;
  readonly streams: number;
  readonly leases: number;
  readonly seconds: number;
}

export interface Figures {
  /** The resident size of the largest member, in bytes. */
  readonly memory: { readonly before: number; readonly peak: number; readonly last: number };
  /** The worst event-loop lag of any member in any sampling interval. It is null for etcd. */
  readonly loopLagMs: { readonly p99: number; readonly max: number } | null;
  /** The latencies of serializable reads, which measure lag in a way that works for both systems. */
  readonly readMs: readonly number[];
  readonly eventMs: readonly number[];
  readonly puts: number;
  readonly findings: readonly string[];
}

const keyOf = (watch: number): Buffer => Buffer.from(`watched/${watch}`);

/** Holds watches and leases on all members while the watched keys change. Each stream has its own connection. */
export class ManyWatches {
  readonly #endpoints: readonly string[];
  readonly #size: Size;
  readonly #clients: readonly GrpcClient[];
  readonly #findings = new Set<string>();
  readonly #readMs: number[] = [];
  readonly #eventMs: number[] = [];
  /** The send time of each put whose event has not arrived yet, indexed by the put's value. */
  readonly #sentMs = new Map<string, number>();
  readonly #end = new AbortController();
  #puts = 0;

  constructor(endpoints: readonly string[], size: Size) {
    this.#endpoints = endpoints;
    this.#size = size;
    setMaxListeners(size.streams, this.#end.signal);
    this.#clients = Array.from(
      { length: size.streams },
      (_, at) => new GrpcClient(`http://${endpoints[at % endpoints.length]}`),
    );
  }

  async run(): Promise<Figures> {
    try {
      return await this.#run();
    } finally {
      this.#end.abort();
      for (const client of this.#clients) client.close();
    }
  }

  async #run(): Promise<Figures> {
    const { leases, seconds, watches } = this.#size;
    const before = await this.#sample();
    await Promise.all(this.#clients.map((client, at) => this.#watch(client, this.#share(watches, at))));
    await Promise.all(this.#clients.map((client, at) => this.#hold(client, this.#share(leases, at).length)));
    // Discard one sample, which includes the lag caused by the setup.
    await this.#sample();
    const samples: Sample[] = [];
    const endMs = performance.now() + seconds * 1_000;
    const every = async (ms: number, act: (turn: number) => Promise<unknown>): Promise<void> => {
      const all: Promise<unknown>[] = [];
      for (let turn = 0, startMs = performance.now(); startMs + turn * ms < endMs; turn += 1) {
        await pause(Math.max(0, startMs + turn * ms - performance.now()));
        all.push(act(turn).catch((error: unknown) => this.#fail(error)));
      }
      await Promise.all(all);
    };
    await Promise.all([
      every(1_000 / PUTS_A_SECOND, (turn) => this.#put(turn)),
      every(PROBE_EVERY_MS, (turn) => this.#probe(turn)),
      every(SAMPLE_EVERY_MS, async () => samples.push(await this.#sample())),
    ]);
    const last = await this.#sample();
    samples.push(last);
    await until("every put has its event", async () => this.#sentMs.size === 0 || null).catch(() =>
      this.#findings.add(`${this.#sentMs.size} events did not come`),
    );
    const { count } = await this.#client(0).call(KV.Range, { ...LEASED, count_only: true });
    if (count !== leases) this.#findings.add(`${count} of ${leases} leased keys are left`);
    const most = (name: keyof Sample): number => Math.max(...samples.map((sample) => sample[name]));
    return {
      memory: { before: before.bytes, peak: most("bytes"), last: last.bytes },
      loopLagMs: most("lagMaxMs") === 0 ? null : { p99: most("lagP99Ms"), max: most("lagMaxMs") },
      readMs: this.#readMs,
      eventMs: this.#eventMs,
      puts: this.#puts,
      findings: [...this.#findings],
    };
  }

  /** Returns the numbers below `total` that are assigned to `stream`. */
  #share(total: number, stream: number): number[] {
    const { streams } = this.#size;
    return Array.from({ length: Math.ceil((total - stream) / streams) }, (_, at) => stream + at * streams);
  }

  #client(turn: number): GrpcClient {
    return this.#clients[turn % this.#clients.length] as GrpcClient;
  }

  async #watch(client: GrpcClient, watches: readonly number[]): Promise<void> {
    const stream = client.open(Watch.Watch);
    for (const watch of watches) stream.send({ create_request: { key: keyOf(watch) } });
    for (let left = watches.length; left > 0; left -= 1) {
      const response = await stream.next();
      if (response?.created !== true || response.canceled)
        throw new Error(`a watch was refused: ${response?.cancel_reason}`);
    }
    this.#alongside(async () => {
      for await (const { events } of stream) for (const { kv } of events) this.#told(String(kv?.value));
      throw new Error("a stream of watches ended");
    });
  }

  #told(value: string): void {
    const sentMs = this.#sentMs.get(value);
    if (sentMs === undefined) this.#findings.add("an event came twice");
    else this.#eventMs.push(performance.now() - sentMs);
    this.#sentMs.delete(value);
  }

  async #hold(client: GrpcClient, count: number): Promise<void> {
    const ids: Id[] = [];
    const stream = client.open(Lease.LeaseKeepAlive);
    this.#alongside(async () => {
      for await (const { TTL } of stream) if (TTL <= 0) this.#findings.add("a lease has expired");
      throw new Error("a stream of renewals ended");
    });
    this.#alongside(async () => {
      const { signal } = this.#end;
      for (let ms = Math.random() * RENEW_EVERY_MS; ; ms = RENEW_EVERY_MS) {
        await pause(ms, undefined, { signal });
        for (const ID of ids) stream.send({ ID });
      }
    });
    while (ids.length < count) {
      const { ID } = await client.call(Lease.LeaseGrant, { TTL: TTL_SECONDS });
      ids.push(ID);
      await client.call(KV.Put, { key: Buffer.from(`leased/${ID}`), lease: ID });
    }
  }

  async #put(turn: number): Promise<void> {
    this.#puts += 1;
    this.#sentMs.set(String(turn), performance.now());
    await this.#client(turn + 1).call(KV.Put, {
      key: keyOf(turn % this.#size.watches),
      value: Buffer.from(String(turn)),
    });
  }

  async #probe(turn: number): Promise<void> {
    const startMs = performance.now();
    await this.#client(turn).call(KV.Range, { key: keyOf(0), serializable: true });
    this.#readMs.push(performance.now() - startMs);
  }

  /** Returns each metric's maximum over all members. Reading the event-loop lag resets it. */
  async #sample(): Promise<Sample> {
    const pages = await Promise.all(this.#endpoints.map((endpoint) => httpGet(endpoint, "/metrics")));
    const most = (name: string): number => {
      const line = new RegExp(`^${name}(?:\\{[^}]*\\})? (\\S+)$`, "m");
      return Math.max(...pages.map(({ body }) => Number(line.exec(body)?.[1]) || 0));
    };
    return {
      bytes: most("process_resident_memory_bytes"),
      lagP99Ms: 1_000 * most("nodejs_eventloop_lag_p99_seconds"),
      lagMaxMs: 1_000 * most("nodejs_eventloop_lag_max_seconds"),
    };
  }

  #alongside(act: () => Promise<void>): void {
    act().catch((error: unknown) => this.#fail(error));
  }

  #fail(error: unknown): void {
    if (!this.#end.signal.aborted) this.#findings.add((error as Error).message);
  }
}

const LEASED = { key: Buffer.from("leased/"), range_end: Buffer.from("leased0") } as const;

interface Sample {
  readonly bytes: number;
  readonly lagP99Ms: number;
  readonly lagMaxMs: number;
}
