import type { Part } from "../model/records.js";

/** The records of one `append` call. They are never split between batches. */
export interface Entry<Ticket> {
  readonly parts: readonly [Part, ...Part[]];
  readonly ticket: Ticket;
}

/** The size of a batch, or the limit on it. */
export interface BatchSize {
  readonly records: number;
  readonly bytes: number;
  /** The number of parts. A part is a run of consecutive records with the same explicit timestamp, or with none. */
  readonly parts: number;
}

export interface Batch<Ticket> {
  readonly parts: readonly [Part, ...Part[]];
  /** The appends in the batch, each with its record count and the index of its last part. */
  readonly members: readonly { readonly ticket: Ticket; readonly count: number; readonly lastPart: number }[];
}

interface Link<Ticket> extends Entry<Ticket> {
  readonly records: number;
  readonly bytes: number;
  next: Link<Ticket> | null;
}

/**
 * A writer's queue of unsent appends. It is a linked list, because a program may queue a million of them. A `Ticket` is
 * the writer's handle for reporting the outcome of one append.
 */
export class Unsent<Ticket> {
  #head: Link<Ticket> | null = null;
  #tail: Link<Ticket> | null = null;
  #records = 0;
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#head === null;
  }

  fills(max: BatchSize): boolean {
    return this.#records >= max.records || this.#bytes >= max.bytes;
  }

  add({ parts, ticket }: Entry<Ticket>): void {
    let records = 0;
    let bytes = 0;
    for (const part of parts) {
      records += part.count;
      bytes += part.bytes.length;
    }
    const link: Link<Ticket> = { parts, ticket, records, bytes, next: null };
    if (this.#tail === null) this.#head = link;
    else this.#tail.next = link;
    this.#tail = link;
    this.#records += records;
    this.#bytes += bytes;
  }

  /** Removes as many appends as fit in a batch, and always at least one. Returns null if the queue is empty. */
  cut(max: BatchSize): Batch<Ticket> | null {
    // Consecutive parts with the same timestamp form a run, and each run becomes one part of the batch.
    const runs: Part[][] = [];
    const members: Batch<Ticket>["members"][number][] = [];
    let records = 0;
    let bytes = 0;
    for (let link = this.#head; link !== null; link = this.#head) {
      const exceedsSize = records + link.records > max.records || bytes + link.bytes > max.bytes;
      if (members.length > 0 && (exceedsSize || runs.length + link.parts.length > max.parts)) break;
      for (const part of link.parts) {
        const run = runs.at(-1);
        if (run?.[0]?.timestampMs === part.timestampMs) run.push(part);
        else runs.push([part]);
      }
      members.push({ ticket: link.ticket, count: link.records, lastPart: runs.length - 1 });
      records += link.records;
      bytes += link.bytes;
      this.#head = link.next;
    }
    if (this.#head === null) this.#tail = null;
    this.#records -= records;
    this.#bytes -= bytes;
    const [first, ...others] = runs.map(joinParts);
    return first === undefined ? null : { parts: [first, ...others], members };
  }

  drain(): Ticket[] {
    const tickets: Ticket[] = [];
    for (let link = this.#head; link !== null; link = link.next) tickets.push(link.ticket);
    this.#head = this.#tail = null;
    this.#records = this.#bytes = 0;
    return tickets;
  }
}

function joinParts(run: readonly Part[]): Part {
  const first = run[0] as Part;
  if (run.length === 1) return first;
  let count = 0;
  let headers = 0;
  for (const part of run) {
    count += part.count;
    headers = Math.max(headers, part.headers);
  }
  return {
    bytes: Buffer.concat(run.map(({ bytes }) => bytes)),
    count,
    headers,
    timestampMs: first.timestampMs,
  };
}
