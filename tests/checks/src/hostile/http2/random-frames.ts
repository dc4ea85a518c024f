import { gzipSync } from "node:zlib";
import { Health, KV, Lease, Watch, encode } from "@raftkv/etcd";
import type { Random } from "@raftkv/kit";
import {
  END_HEADERS,
  END_STREAM,
  TYPE,
  callHeaders,
  frame,
  header,
  message,
  setting,
  word,
} from "./raw-http2.js";

const key = Buffer.from("key");
const range = { key, range_end: Buffer.of(0), limit: 3, serializable: true };

/** These calls are all read-only, so any memory that the node retains afterwards is a leak rather than data. */
const CALLS = [
  [KV.Range.path, encode(KV.Range.request, range)],
  [
    KV.Txn.path,
    encode(KV.Txn.request, { compare: [{ key, version: 1 }], failure: [{ request_range: range }] }),
  ],
  [
    Watch.Watch.path,
    encode(Watch.Watch.request, { create_request: { key, filters: [1], watch_id: 2n ** 60n } }),
  ],
  [Lease.LeaseTimeToLive.path, encode(Lease.LeaseTimeToLive.request, { ID: -5 })],
  [Health.Watch.path, Buffer.alloc(0)],
  ["/no/such", key],
].map(([path, body]) => ({
  headers: Buffer.concat([callHeaders(path as string), header("grpc-encoding", "gzip")]),
  body: body as Buffer,
  packed: Buffer.concat([Buffer.of(1), message(gzipSync(body as Buffer)).subarray(1)]),
}));
type Call = (typeof CALLS)[number];

const ODD_HEADERS = [
  header("grpc-timeout", "1n"),
  header("grpc-timeout", "never"),
  header("content-length", "7"),
  header("Upper", "case"),
  header(":path", "/again"),
  header("connection", "close"),
  header("hasleader", "true"),
  Buffer.of(0x40, 1, 0x61, 1, 0x62, 0xbe),
];
const EDGES = [0, 1, 5, 16_384, 65_535, 2 ** 24, 2 ** 31 - 1, 2 ** 31, 2 ** 32 - 1];
/** A damaged frame usually closes the connection, so damage is rare enough for connections to build up state. */
const FRAMES_PER_DAMAGE = 100;

/** Generates one connection's frames: interleaved calls, split at random, with some parts damaged. */
export class RandomFrames {
  readonly #random: Random;
  readonly #streams: { readonly id: number; readonly call: Call }[] = [];

  constructor(random: Random) {
    this.#random = random;
  }

  /** Returns one frame, or several that belong together. */
  next(): Buffer[] {
    return this.#sound().map((bytes) =>
      this.#random.below(FRAMES_PER_DAMAGE) === 0 ? this.#damaged(bytes) : bytes,
    );
  }

  #sound(): Buffer[] {
    const kind = this.#random.below(16);
    if (kind < 4 || this.#streams.length === 0) return this.#headers();
    const { id, call } = this.#random.pick(this.#streams.slice(-4));
    if (kind < 10) return this.#data(id, call);
    if (kind === 10) return [frame(TYPE.reset, 0, id, word(this.#random.pick(EDGES)))];
    if (kind === 11) return [frame(TYPE.window, 0, id, word(this.#random.pick(EDGES)))];
    if (kind === 12)
      return [setting(this.#random.pick([1, 3, 4, 4, 6, 99]), this.#random.pick(EDGES.slice(0, 5)))];
    if (kind === 13) return [frame(TYPE.priority, 0, id, this.#noise(5))];
    if (kind === 14)
      return [
        frame(10 + this.#random.below(246), this.#random.below(256), id, this.#noise(this.#random.below(40))),
      ];
    // Occasionally send a frame of a known type with random flags and payload.
    const type = this.#random.below(8) === 0 ? this.#random.below(10) : TYPE.data;
    return [
      frame(type, type === TYPE.data ? 0 : this.#random.below(256), id, this.#noise(this.#random.below(40))),
    ];
  }

  #headers(): Buffer[] {
    const call = this.#random.pick(CALLS);
    const id = 2 * this.#streams.length + 1;
    this.#streams.push({ id, call });
    const block =
      this.#random.below(4) === 0
        ? Buffer.concat([call.headers, this.#random.pick(ODD_HEADERS)])
        : call.headers;
    const flags = this.#random.below(10) === 0 ? END_STREAM : 0;
    if (this.#random.below(4) > 0) return [frame(TYPE.headers, flags | END_HEADERS, id, block)];
    const cut = this.#random.below(block.length);
    return [
      frame(TYPE.headers, flags, id, block.subarray(0, cut)),
      frame(TYPE.continuation, END_HEADERS, id, block.subarray(cut)),
    ];
  }

  #data(id: number, { body, packed }: Call): Buffer[] {
    const bytes = this.#random.pick([
      () => message(body),
      () => message(this.#damaged(body)),
      () => message(this.#damaged(this.#damaged(body))),
      () => message(body, this.#random.pick(EDGES)),
      () => (this.#random.below(2) === 0 ? packed : this.#damaged(packed)),
    ])();
    const flags = this.#random.below(3) === 0 ? 0 : END_STREAM;
    const cut = this.#random.below(3 * bytes.length);
    if (cut >= bytes.length) return [frame(TYPE.data, flags, id, bytes)];
    const padded = Buffer.concat([Buffer.of(3), bytes.subarray(cut), Buffer.alloc(3)]);
    return [frame(TYPE.data, 0, id, bytes.subarray(0, cut)), frame(TYPE.data, flags | 8, id, padded)];
  }

  #damaged(bytes: Buffer): Buffer {
    const at = this.#random.below(bytes.length);
    const how = this.#random.below(8);
    if (how === 0) return bytes.subarray(0, at);
    if (how === 1) return Buffer.concat([bytes.subarray(0, at), this.#noise(4), bytes.subarray(at)]);
    const copy = Buffer.from(bytes);
    copy[at] = how < 5 ? (copy[at] ?? 0) ^ (1 << this.#random.below(8)) : this.#random.below(256);
    return copy;
  }

  #noise(length: number): Buffer {
    return Buffer.from(Array.from({ length }, () => this.#random.below(256)));
  }
}
