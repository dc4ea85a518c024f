import type { RequestOptions } from "../../options/options.js";
import type { WatchEvent } from "../../watch/event-batch.js";
import type { Claim, Claims } from "../claims.js";
import type { QueueContext } from "../context.js";
import type { Entry } from "../layout.js";
import { LINES } from "../lines.js";
import type { Choice } from "./choice.js";
import { LineView } from "./line-view.js";

/**
 * A worker's cache of the unclaimed jobs, with one `LineView` for each priority ("line"), highest first. It offers a
 * job only when no line of a higher priority can have a due one (C17).
 */
export class Backlog {
  readonly #lines: readonly LineView[];

  constructor(context: Pick<QueueContext, "client" | "layout">, claims: Claims) {
    this.#lines = LINES.map((line) => new LineView(context, claims, line));
  }

  /** Returns the first time after `nowMs` at which a line's next job may be due, or Infinity. */
  nextDueMs(nowMs: number): number {
    const times = this.#lines.map((line) => line.nextDueMs);
    return Math.min(...times.filter((ms) => ms > nowMs));
  }

  /** Starts a read for each line that needs one to have `wanted` due jobs cached. */
  read(wanted: number, nowMs: number, options: RequestOptions): Promise<void>[] {
    return this.#lines.filter((line) => line.needsRead(wanted, nowMs)).map((line) => line.read(options));
  }

  /**
   * Counts the cached due jobs. It stops at a line that may have unread due jobs, which lower lines must not overtake.
   */
  countDue(nowMs: number): number {
    let due = 0;
    for (const line of this.#lines) {
      due += line.countDue(nowMs);
      if (line.hasUnreadDue(nowMs)) break;
    }
    return due;
  }

  /**
   * Takes up to `count` of the first `due` jobs, drawn at random from the first `among` of a line. The random choice
   * never lets a job overtake one of a higher priority.
   */
  take({ among, count, due, nowMs }: Choice & { nowMs: number }, admits: (entry: Entry) => boolean): Entry[] {
    const entries: Entry[] = [];
    let dueLeft = due;
    for (const line of this.#lines) {
      const dueInLine = Math.min(dueLeft, line.countDue(nowMs));
      entries.push(
        ...line.take(
          { count: count - entries.length, among: Math.min(among, dueInLine), due: dueInLine },
          admits,
        ),
      );
      dueLeft -= dueInLine;
    }
    return entries;
  }

  /** Returns the jobs that `take` would return without a random choice, and leaves them in view. */
  peek({ count, due, nowMs }: Choice & { nowMs: number }, admits: (entry: Entry) => boolean): Entry[] {
    const entries: Entry[] = [];
    let dueLeft = due;
    for (const line of this.#lines) {
      const dueInLine = Math.min(dueLeft, line.countDue(nowMs));
      for (let at = 0; at < dueInLine && entries.length < count; at += 1)
        if (admits(line.at(at))) entries.push(line.at(at));
      dueLeft -= dueInLine;
    }
    return entries;
  }

  claimed(claim: Claim): void {
    for (const line of this.#lines) line.claimed(claim);
  }

  apply(events: readonly WatchEvent<string>[]): void {
    for (const line of this.#lines) line.apply(events);
  }
}
