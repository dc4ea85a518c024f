import { isUtf8 } from "node:buffer";
import { QUEUE_KEY, asBuffer } from "@raftkv/base";
import type { Client, WatchEvent } from "@raftkv/client";
import { visible } from "@raftkv/node/visible-text";
import { waitUntil } from "@raftkv/launcher";
import { PREFIX } from "./own-client.js";
import type { Timeline } from "../report/timeline.js";

const CHANGES_SHOWN = 5;
const VALUE_LENGTH_MAX = 60;

const shown = (value: Buffer): string =>
  isUtf8(value) ? visible(value.toString()) : `0x${value.toString("hex")}`;

const describe = ({ key, kv }: WatchEvent<string>): string =>
  kv === null
    ? `delete ${key}`
    : `put ${key} = ${shown(asBuffer(kv.value)).slice(0, VALUE_LENGTH_MAX)}${kv.lease ? " (with a lease)" : ""}`;

/** Watches all changes but our own client's. They go into the timeline, and the faults take aim by them. */
export class ProgramWrites {
  count = 0;
  isCounting = true;
  readonly #lockKeys = new Set<string>();

  async follow(client: Client, timeline: Timeline, signal: AbortSignal): Promise<void> {
    try {
      for await (const events of client.watch({ prefix: "" }, { signal }).transactions()) {
        if (events.every(({ key }) => key.startsWith(PREFIX))) continue;
        if (this.isCounting) this.count += 1;
        const own = events.filter((event) => !this.#isFolded(event));
        const shown = (own.length > 0 ? own : events).slice(0, CHANGES_SHOWN);
        const more = events.length > shown.length ? ` and ${events.length - shown.length} more` : "";
        const text = `revision ${events[0]?.revision}: ${shown.map(describe).join("; ")}${more}`;
        timeline.addLine(own.length > 0 ? "write" : "folded", text);
      }
    } catch {
      // The watch starts again, since a compaction may have overtaken it. Our own client reports a broken cluster.
    }
    if (await waitUntil(() => signal.aborted, { limitMs: 100 })) return;
    return this.follow(client, timeline, signal);
  }

  /** Resolves after `count` further writes, after `limitMs`, or when `signal` fires, with whether there was any. */
  async next(count: number, limitMs: number, signal: AbortSignal): Promise<boolean> {
    const before = this.count;
    await waitUntil(() => this.count >= before + count || signal.aborted, { limitMs, everyMs: 2 });
    return this.count > before;
  }

  /** Recognizes the keys that `kv history` folds. That of a lock or an election ends in the hex id of its lease. */
  #isFolded({ key, kv }: WatchEvent<string>): boolean {
    if (QUEUE_KEY.test(key)) return true;
    if (kv === null) return this.#lockKeys.delete(key);
    if (kv.lease && Number(`0x${/\/([\da-f]+)$/.exec(key)?.[1]}`) === kv.lease) this.#lockKeys.add(key);
    return this.#lockKeys.has(key);
  }
}
