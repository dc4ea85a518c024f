import type { Client, StreamRecord } from "@raftkv/client";
import { HttpError, notFound, unavailable } from "../errors.js";
import { Follower } from "./follower.js";
import { FIRST_SEQ, isEndMark, streamName } from "./layout.js";
import type { Entry } from "./paths.js";

/** The bounds on one response or event. A larger message is sent on its own. */
const PAGE_BYTES = 1024 * 1024;
const PAGE_RECORDS = 10_000;

/** Consecutive messages of a stream. They end before the sequence number `next`. */
export interface Page {
  readonly messages: readonly Uint8Array[];
  readonly next: number;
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

  /** Reads from `seq`, or from the oldest message if `seq` is null. The read is linearizable. */
  async read(entry: Entry, seq: number | null): Promise<Page> {
    const stream = this.#client.stream(streamName(entry.id));
    const info = await stream.info();
    if (info === null) throw notFound();
    // The last record of a closed stream is an end mark, which is not a message.
    const tail = entry.closed ? info.next - 1 : info.next;
    const from = seq ?? Math.min(tail, Math.max(FIRST_SEQ, info.first));
    // A reader can be ahead after a backup was restored. If it waited there, it would miss the next appends.
    if (from > tail) throw new HttpError(410, "OFFSET_GONE", "the offset lies beyond the end of the stream");
    if (from === tail) return toPage(entry, from, [], info.next);
    const follower = this.#followers.get(entry.id);
    const cached =
      follower !== undefined && follower.next >= info.next && follower.recordsFrom(from, PAGE_BYTES);
    if (cached) return toPage(entry, from, cached, info.next);
    const records: StreamRecord[] = [];
    const bounds = {
      from: { seq: from },
      end: { seq: info.next },
      limit: PAGE_RECORDS,
      maxBytes: PAGE_BYTES,
    };
    for await (const batch of stream.read(bounds).batches()) records.push(...batch);
    return toPage(entry, from, records, info.next);
  }

  /** Waits for messages after an up-to-date page that ended at `seq`. The result is empty if none arrives in time. */
  async wait(entry: Entry, seq: number, waitMs: number, signal: AbortSignal): Promise<Page> {
    if (this.#isClosed) throw unavailable("CLOSED");
    const { id } = entry;
    let follower = this.#followers.get(id);
    if (follower === undefined) {
      follower = new Follower(this.#client.stream(streamName(id)), seq, () => this.#followers.delete(id));
      this.#followers.set(id, follower);
    }
    await follower.waitFor(seq, waitMs, signal);
    const records = follower.recordsFrom(seq, PAGE_BYTES);
    // The follower may lag behind the entry, so only the end mark shows that the page is final.
    return records === null ? this.read(entry, seq) : toPage({ closed: false }, seq, records, follower.next);
  }

  close(): void {
    this.#isClosed = true;
    for (const follower of this.#followers.values()) follower.close();
  }
}

/** `end` is the sequence number after the stream's newest record, which may be the end mark. */
function toPage(
  { closed }: { readonly closed: boolean },
  from: number,
  records: readonly StreamRecord[],
  end: number,
): Page {
  const hasEndMark = isEndMark(records.at(-1));
  const messages = (hasEndMark ? records.slice(0, -1) : records).map(({ body }) => body);
  const next = from + messages.length;
  const isFinal = hasEndMark || (closed && next === end - 1);
  return { messages, next, isUpToDate: isFinal || next >= end, isFinal };
}
