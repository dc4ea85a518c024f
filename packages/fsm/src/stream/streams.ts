import type { StreamInfo } from "@raftkv/protocol/model";
import type { ByteReader } from "../bytes/byte-reader.js";
import { written } from "../bytes/byte-writer.js";
import { lowerBound, nameOf } from "../bytes/bytes.js";
import type { Holder } from "../quotas/holdings.js";
import { Owners } from "../quotas/owners.js";
import { ItemsSamples } from "../state/items-sample.js";
import { Stream, readStream, writeStream } from "./stream.js";
import { VacatedNames } from "./vacated-names.js";

export interface StreamsQuery {
  readonly prefix: Uint8Array;
  /** Lists only names after this one. Null starts at the beginning. */
  readonly after: Uint8Array | null;
  readonly limit: number;
  readonly isShown?: (name: Uint8Array) => boolean;
}

/** The metadata of all streams, by name. */
export class Streams {
  readonly owners = new Owners();
  /** Ordered by stream id. */
  readonly #byName = new Map<string, Stream>();
  /** Caches the last lookup. Each append looks its stream up twice, and appends tend to arrive in runs. */
  #lastFound: Stream | null = null;
  #lastName = "";
  /** The sorted names. The first listing builds the array, and later changes keep it sorted. */
  #sortedNames: string[] | null = null;
  /** The snapshots that are still being encoded. They must show each stream as it was when they began. */
  readonly #samples = new ItemsSamples(writeStream);
  /** The last id or version that was assigned. */
  #counter = 0;
  /** The number of records that this replica has appended since it was opened. Not replicated. */
  appended = 0;
  /** The names of large deleted streams, which can be created again without scanning their range for other keys. */
  readonly vacated = new VacatedNames();
  /**
   * The names of streams that are about to be created and whose key range was just found empty. The set compares name
   * buffers by identity, and each command has its own buffer. A finding thus applies only to the command that made it.
   */
  readonly foundBlank = new WeakSet<Uint8Array>();

  /** Includes streams that are being deleted. */
  get size(): number {
    return this.#byName.size;
  }

  get wereUsed(): boolean {
    return this.#counter > 0;
  }

  all(): Iterable<Stream> {
    return this.#byName.values();
  }

  /** Also finds a stream that is being deleted. */
  find(name: Uint8Array): Stream | null {
    if (this.#lastFound !== null && isNameOf(this.#lastName, name)) return this.#lastFound;
    this.#lastName = nameOf(name);
    this.#lastFound = this.#byName.get(this.#lastName) ?? null;
    return this.#lastFound;
  }

  /** Returns the stream whose reserved range contains the key, or null. */
  ownerOf(key: Uint8Array): Stream | null {
    if (this.#byName.size === 0) return null;
    const nameBytes = key.indexOf(0);
    return nameBytes < 1 ? null : this.find(key.subarray(0, nameBytes));
  }

  create(name: Uint8Array, startSeq: number, holder: Holder | null): Stream {
    const stream = new Stream(this.nextVersion(), name, startSeq);
    stream.isBlankAhead = this.foundBlank.delete(name);
    const text = nameOf(name);
    this.#byName.set(text, stream);
    this.owners.take(stream.serial, holder);
    this.#sortedNames?.splice(lowerBound(this.#sortedNames, text), 0, text);
    return stream;
  }

  nextVersion(): number {
    this.#counter += 1;
    return this.#counter;
  }

  /** Must be called before a stream is changed, so that a snapshot in progress can save its old state. */
  changing(stream: Stream): void {
    this.#samples.changing(stream);
  }

  remove(stream: Stream): void {
    const text = nameOf(stream.name);
    this.#byName.delete(text);
    this.owners.release(stream.serial);
    this.#lastFound = null;
    this.vacated.add(stream.name, stream.swept);
    this.#sortedNames?.splice(lowerBound(this.#sortedNames, text), 1);
  }

  /** Lists streams by name, omitting those that are being deleted. */
  list(query: StreamsQuery): { readonly streams: StreamInfo[]; readonly more: boolean } {
    const sorted = (this.#sortedNames ??= [...this.#byName.keys()].sort());
    const prefix = nameOf(query.prefix);
    const lowestName = query.after === null ? "" : `${nameOf(query.after)}\0`;
    const streams: StreamInfo[] = [];
    for (let at = lowerBound(sorted, lowestName > prefix ? lowestName : prefix); ; at++) {
      const name = sorted[at];
      if (name === undefined || !name.startsWith(prefix)) return { streams, more: false };
      const stream = this.#byName.get(name);
      if (stream === undefined || stream.isDeleting || query.isShown?.(stream.name) === false) continue;
      if (streams.length === query.limit) return { streams, more: true };
      streams.push(stream.info);
    }
  }

  /** Encodes a snapshot: the counter, the number of streams, then the streams by id. */
  slices(sliceBytes: number): Iterable<Uint8Array> {
    const counter = written((writer) => writer.varint(this.#counter));
    return prepend(counter, this.#samples.take(this.#byName.values(), sliceBytes));
  }

  read(reader: ByteReader): void {
    this.#counter = reader.varint();
    for (let left = reader.varint(); left > 0; left--) {
      const stream = readStream(reader);
      this.#byName.set(nameOf(stream.name), stream);
    }
  }
}

/** Whether `nameOf(bytes) === text`. Compares backwards, since names usually differ near the end. */
function isNameOf(text: string, bytes: Uint8Array): boolean {
  if (text.length !== bytes.length) return false;
  for (let at = text.length - 1; at >= 0; at--) if (text.charCodeAt(at) !== bytes[at]) return false;
  return true;
}

function* prepend(first: Uint8Array, rest: Iterable<Uint8Array>): Generator<Uint8Array, void, void> {
  yield first;
  yield* rest;
}
