import type { Client, WatchEvent } from "@raftkv/client";
import { waitUntil } from "../../cluster-dir/wait.js";
import { PREFIX } from "./checked-load.js";
import type { Timeline } from "./timeline.js";

const CHANGES_SHOWN = 5;
const VALUE_LENGTH_MAX = 60;

const describe = ({ key, kv }: WatchEvent<string>): string =>
  kv === null
    ? `delete ${key}`
    : `put ${key} = ${kv.text().slice(0, VALUE_LENGTH_MAX)}${kv.lease ? " (with a lease)" : ""}`;

/** Watches all changes but the load's. They go into the timeline, and the faults take aim by them. */
export class ProgramWrites {
  #count = 0;

  async follow(client: Client, timeline: Timeline, signal: AbortSignal): Promise<void> {
    try {
      for await (const events of client.watch({ prefix: "" }, { signal }).transactions()) {
        if (events.every(({ key }) => key.startsWith(PREFIX))) continue;
        this.#count += 1;
        const more = events.length > CHANGES_SHOWN ? ` and ${events.length - CHANGES_SHOWN} more` : "";
        const changes = events.slice(0, CHANGES_SHOWN).map(describe).join("; ");
        timeline.addLine("write", `revision ${events[0]?.revision}: ${changes}${more}`);
      }
    } catch {
      // The watch starts again, since a compaction may have overtaken it. The load reports a broken cluster.
    }
    if (await waitUntil(() => signal.aborted, { limitMs: 100 })) return;
    return this.follow(client, timeline, signal);
  }

  /** Resolves after `count` further writes, after `limitMs`, or when `signal` fires. */
  async next(count: number, limitMs: number, signal: AbortSignal): Promise<void> {
    const wanted = this.#count + count;
    await waitUntil(() => this.#count >= wanted || signal.aborted, { limitMs, everyMs: 2 });
  }
}
