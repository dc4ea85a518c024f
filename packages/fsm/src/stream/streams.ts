import type { StreamInfo } from "@raftkv/protocol/model";
import type { ByteReader } from "../bytes/byte-reader.js";
import { written } from "../bytes/byte-writer.js";
import { nameOf } from "../bytes/bytes.js";
import { ItemsSamples } from "../state/items-sample.js";
import { Stream, readStream, writeStream } from "./stream.js";
import { VacatedNames } from "./vacated-names.js";

export interface StreamsQuery {
  readonly prefix: Uint8Array;
  /** Only names behind this one; null: from the first. */
  readonly after: Uint8Array | null;
  readonly limit: number;
  /** Streams for which this is false are left out. */
  readonly isShown?: (name: Uint8Array) => boolean;
}

/** All streams, as a piece of the small state. */
export class Streams {
  /** In the order of their ids. */
  readonly #byName = new Map<string, Stream>();
  /** The stream that was found last, and its name. An append asks twice, and appends to one stream come in runs. */
  #last: Stream | null = null;
  #lastName = "";
  /** Ascending. It is made by the first listing, and kept in order from then on. */
  #sorted: string[] | null = null;
  readonly #samples = new ItemsSamples(writeStream);
  /** The last id or version that was given. */
  #counter = 0;
  /** Records that this replica has appended since it was opened. It is no part of the replicated state. */
  appended = 0;
  readonly vacated = new VacatedNames();
  /** Names under which the store was found blank. Each is the object in the command that asked, so it counts for no other. */
  readonly foundBlank = new WeakSet<Uint8Array>();

  /** Those that are being deleted count. */
  get size(): number {
    return this.#byName.size;
  }

  get wereUsed(): boolean {
    return this.#counter > 0;
  }

  all(): Iterable<Stream> {
    return this.#byName.values();
  }

  /** It finds one that is being deleted too. */
  find(name: Uint8Array): Stream | null {
    if (this.#last !== null && isNameOf(this.#lastName, name)) return this.#last;
    this.#lastName = nameOf(name);
    this.#last = this.#byName.get(this.#lastName) ?? null;
    return this.#last;
  }

  /** The stream whose name and a zero byte the key begins with. */
  ownerOf(key: Uint8Array): Stream | null {
    if (this.#byName.size === 0) return null;
    const nameBytes = key.indexOf(0);
    return nameBytes < 1 ? null : this.find(key.subarray(0, nameBytes));
  }

  create(name: Uint8Array, startSeq: number): Stream {
    const stream = new Stream(this.nextVersion(), name, startSeq);
    stream.isBlankAhead = this.foundBlank.delete(name);
    const text = nameOf(name);
    this.#byName.set(text, stream);
    this.#sorted?.splice(firstFrom(this.#sorted, text), 0, text);
    return stream;
  }

  nextVersion(): number {
    this.#counter += 1;
    return this.#counter;
  }

  /** To be called before a stream changes. */
  changing(stream: Stream): void {
    this.#samples.changing(stream);
  }

  remove(stream: Stream): void {
    const text = nameOf(stream.name);
    this.#byName.delete(text);
    this.#last = null;
    this.vacated.add(stream.name, stream.swept);
    this.#sorted?.splice(firstFrom(this.#sorted, text), 1);
  }

  /** By ascending name, without those that are being deleted. */
  list(query: StreamsQuery): { readonly streams: StreamInfo[]; readonly more: boolean } {
    const sorted = (this.#sorted ??= [...this.#byName.keys()].sort());
    const prefix = nameOf(query.prefix);
    const behind = query.after === null ? "" : `${nameOf(query.after)}\0`;
    const streams: StreamInfo[] = [];
    for (let at = firstFrom(sorted, behind > prefix ? behind : prefix); ; at++) {
      const name = sorted[at];
      if (name === undefined || !name.startsWith(prefix)) return { streams, more: false };
      const stream = this.#byName.get(name);
      if (stream === undefined || stream.isDeleting || query.isShown?.(stream.name) === false) continue;
      if (streams.length === query.limit) return { streams, more: true };
      streams.push(stream.info);
    }
  }

  /** As they are at the call: the counter, how many there are, then each by id. */
  slices(sliceBytes: number): Iterable<Uint8Array> {
    const counter = written((writer) => writer.varint(this.#counter));
    return behindFirst(counter, this.#samples.take(this.#byName.values(), sliceBytes));
  }

  read(reader: ByteReader): void {
    this.#counter = reader.varint();
    for (let left = reader.varint(); left > 0; left--) {
      const stream = readStream(reader);
      this.#byName.set(nameOf(stream.name), stream);
    }
  }
}

/** Whether `nameOf(bytes)` would give `text`. Names that differ mostly do so at their end. */
function isNameOf(text: string, bytes: Uint8Array): boolean {
  if (text.length !== bytes.length) return false;
  for (let at = text.length - 1; at >= 0; at--) if (text.charCodeAt(at) !== bytes[at]) return false;
  return true;
}

function* behindFirst(first: Uint8Array, rest: Iterable<Uint8Array>): Generator<Uint8Array, void, void> {
  yield first;
  yield* rest;
}

/** The place of the first name that is not below `name`. */
function firstFrom(sorted: readonly string[], name: string): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle] ?? "") < name) low = middle + 1;
    else high = middle;
  }
  return low;
}
