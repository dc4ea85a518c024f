import type { Client, StreamRecord } from "@raftkv/client";
import { HttpError, notFound, unavailable } from "../errors.js";
import { Follower } from "./follower.js";
import { FIRST_SEQ, isEndMark, streamName } from "./layout.js";
import type { Position } from "./layout.js";
import type { Entry } from "./paths.js";

/** The bounds on one response or event. A larger message is sent on its own. */
const PAGE_BYTES = 1024 * 1024;
const PAGE_RECORDS = 10_000;

/** Consecutive messages of a stream. The page's position is the one after them. */
export interface Page extends Position {
  readonly messages: readonly Uint8Array[];
  readonly isUpToDate: boolean;
  /** True if the stream is closed and no message follows. */
  readonly isFinal: boolean;
}

/**
 * Reads a stream's messages in pages. The live readers of a stream share one `Follower`, which tails the stream and
 * caches its recent records. All other records are read from the cluster.
 */
export class Pages {
  readonly #client: Client;
  readonly #followers = new Map<string, Follower>();
  #isClosed = false;

  constructor(client: Client) {
    this.#client = client;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Reads from `at`, or from the oldest message if `at` is null. The read is linearizable. */
  async read(entry: Entry, at: Position | null): Promise<Page> {
    const info = await this.#client.stream(streamName(entry.id)).info();
    if (info === null) throw notFound();
    // The last record of a closed stream is an end mark, which is not a message.
    const tail = entry.closed ? info.next - 1 : info.next;
    const from = at?.next ?? Math.min(tail, Math.max(FIRST_SEQ, info.first));
    if (from > tail) throw lostHistory();
    // An offset without a timestamp was sent by an earlier release, or follows a record that has been trimmed.
    const { timestampMs = null } = at ?? {};
    if (from === tail && (timestampMs ?? info.lastTimestampMs) === info.lastTimestampMs)
      return toPage(entry, { next: from, timestampMs: info.lastTimestampMs }, [], info.next);
    // The record before the offset is read too, because a restore may have given its number to another message.
    const start = timestampMs !== null && from > info.first ? from - 1 : from;
    const records = await this.#records(entry.id, { start, from, end: info.next });
    if (start < from && records.shift()?.timestampMs !== timestampMs) throw lostHistory();
    return toPage(entry, { next: from, timestampMs }, records, info.next);
  }

  /** Returns the records from `start` on. Those before `from` do not count toward the page's size. */
  async #records(id: string, { end, from, start }: Record<"start" | "from" | "end", number>) {
    const follower = this.#followers.get(id);
    const cached =
      follower !== undefined && follower.next >= end && follower.recordsFrom(start, start < from ? 1 : 0);
    if (cached) return [...cached, ...(follower.recordsFrom(from, PAGE_BYTES) ?? [])];
    const bounds = { from: { seq: start }, end: { seq: end }, limit: PAGE_RECORDS + from - start };
    const records: StreamRecord[] = [];
    let bytes = 0;
    for await (const batch of this.#client.stream(streamName(id)).read(bounds).batches())
      for (const record of batch) {
        if (record.seq >= from) bytes += record.body.length;
        if (record.seq > from && bytes > PAGE_BYTES) return records;
        records.push(record);
      }
    return records;
  }

  /** Waits for messages after an up-to-date page that ended at `at`. The result is empty if none arrives in time. */
  async wait(entry: Entry, at: Position, waitMs: number, signal: AbortSignal): Promise<Page> {
    if (this.#isClosed) throw unavailable("CLOSED");
    const [{ id }, seq] = [entry, at.next];
    let follower = this.#followers.get(id);
    if (follower === undefined) {
      follower = new Follower(this.#client.stream(streamName(id)), seq, () => this.#followers.delete(id));
      this.#followers.set(id, follower);
    }
    await follower.waitFor(seq, waitMs, signal);
    const records = follower.recordsFrom(seq, PAGE_BYTES);
    // The follower may lag behind the entry, so only the end mark shows that the page is final.
    return records === null ? this.read(entry, at) : toPage({ closed: false }, at, records, follower.next);
  }

  close(): void {
    this.#isClosed = true;
    for (const follower of this.#followers.values()) follower.close();
  }
}

/** A reader that went on from such an offset would miss the messages that have taken the lost ones' numbers. */
function lostHistory(): HttpError {
  return new HttpError(
    410,
    "OFFSET_GONE",
    "the stream has lost the messages before the offset, as in a restore",
  );
}

/** `end` is the sequence number after the stream's newest record, which may be the end mark. */
function toPage(
  { closed }: { readonly closed: boolean },
  from: Position,
  records: readonly StreamRecord[],
  end: number,
): Page {
  const hasEndMark = isEndMark(records.at(-1));
  const messages = (hasEndMark ? records.slice(0, -1) : records).map(({ body }) => body);
  const next = from.next + messages.length;
  const { timestampMs } = records[messages.length - 1] ?? from;
  const isFinal = hasEndMark || (closed && next === end - 1);
  return { messages, next, timestampMs, isUpToDate: isFinal || next >= end, isFinal };
}
