import type { Client } from "@raftkv/client";
import { DURATION_MS_MAX } from "@raftkv/base/command";
import type { Load } from "../faults/pauses.js";
import { RECOVERY_MS } from "../cluster/scratch-cluster.js";
import { KEYS_PER_CALLER, runLoad } from "../load/load.js";
import { Meter } from "../load/meter.js";
import { Registers } from "../load/registers.js";
import type { Timeline } from "../report/timeline.js";

/** The client does little, so that it leaves the machine to the program. It puts every 40 ms, which times the pauses. */
const LOAD = { callers: 10, rate: 250, putBytes: 0, timeMs: DURATION_MS_MAX, timeoutMs: RECOVERY_MS };
export const PREFIX = "raftkv-chaos/";

/** Our own client runs the requests and checks of `raftkv bench`, and notes when each put was acknowledged. */
export class OwnClient extends Meter implements Load {
  readonly writes: Load["writes"] = [];
  waitingSinceMs = 0;
  /** The longest time between two acknowledged puts. */
  longestGapMs = 0;
  readonly #timeline: Timeline;
  readonly #stopped = new AbortController();

  constructor(timeline: Timeline) {
    super();
    this.#timeline = timeline;
  }

  nowMs(): number {
    return this.#timeline.nowMs();
  }

  override answered(kind: "put" | "get", sentMs: number): void {
    super.answered(kind, sentMs);
    if (kind === "get") return;
    const endMs = this.nowMs();
    const startMs = sentMs - this.#timeline.originMs;
    this.#timeline.addPut(startMs, endMs);
    this.writes.push({ startMs, sinceMs: this.waitingSinceMs, endMs });
    this.longestGapMs = Math.max(this.longestGapMs, Math.round(endMs - this.waitingSinceMs));
    this.waitingSinceMs = endMs;
  }

  stop(): void {
    this.#stopped.abort();
  }

  /** Runs until `stop`, and returns the first failure or null. `signal` interrupts it. */
  async run(client: Client, signal: AbortSignal): Promise<Error | null> {
    // The keys go with the cluster, so they need neither a lease nor a budget.
    const keys = { prefix: PREFIX, count: LOAD.callers * KEYS_PER_CALLER, lease: null, valueBytes: 64 };
    const parts = { budget: { spend: () => null }, meter: this, registers: new Registers(client, keys) };
    return (await runLoad(LOAD, parts, signal, this.#stopped.signal)).failure;
  }
}
