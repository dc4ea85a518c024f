import { prefixRange } from "./key-range.js";
import type { KeyRange, StreamInfo } from "./model.js";
import { COLUMNS } from "./reply/key-value-columns.js";
import type { FrameKeyValues } from "./reply/key-value-columns.js";
import type { KeyValue } from "./reply/key-value.js";
import { Op } from "./op.js";
import type { ErrorReply, Reply, TxnOpResult } from "./reply/reply.js";
import type { WireRequest } from "./request/request-encode.js";

type Answer = Exclude<Reply, ErrorReply>;

/** Operations whose first field is a key, a stream's name, or a prefix of names. */
const BEGIN_WITH_KEY: ReadonlySet<unknown> = new Set([
  Op.put,
  Op.get,
  Op.keyTimeToLive,
  Op.increment,
  Op.append,
  Op.streamChange,
  Op.streamInfo,
  Op.streamList,
]);

/**
 * A view of the keys under a prefix. It adds the prefix to the keys in requests and strips it from the keys in replies.
 * The routes of the catalog are not prefixed.
 */
export class Namespace {
  readonly prefix: Buffer;
  /** The exclusive end of the namespace, or null if it has no upper bound. */
  readonly #end: Uint8Array | null;

  constructor(prefix: Uint8Array) {
    this.prefix = Buffer.from(prefix);
    this.#end = prefixRange(this.prefix).end;
  }

  key(key: Uint8Array): Buffer {
    return Buffer.concat([this.prefix, key]);
  }

  /** Prefixes a range. An unbounded range ends where the namespace ends. */
  range({ start, end }: KeyRange): KeyRange {
    return { start: this.key(start), end: end === null ? this.#end : this.key(end) };
  }

  /** Prefixes the keys of a request in place, and returns it. */
  request(request: WireRequest): WireRequest {
    const [, op] = request;
    if (BEGIN_WITH_KEY.has(op)) request[3] = this.key(request[3] as Uint8Array);
    else if (op === Op.delete || op === Op.range) this.#range(request, 3);
    else if (op === Op.txn) this.#txn(request, 4);
    if (op === Op.usage && request[3] !== null) request[3] = this.key(request[3] as Uint8Array);
    if (op === Op.streamList && request[4] !== null) request[4] = this.key(request[4] as Uint8Array);
    return request;
  }

  reply(reply: Answer): Answer {
    switch (reply.op) {
      case Op.put:
        return reply.previous === null ? reply : { ...reply, previous: this.#without(reply.previous) };
      case Op.delete:
        return { ...reply, previous: reply.previous.map((kv) => this.#without(kv)) };
      case Op.range:
        this.#shorten(reply.entries);
        return reply;
      case Op.txn:
        return { ...reply, results: reply.results.map((result) => this.#result(result)) };
      case Op.leaseTimeToLive: {
        // Drops the lease's keys that are outside the namespace.
        const { length } = this.prefix;
        const own = reply.keys.filter((key) => this.prefix.equals(key.subarray(0, length)));
        return { ...reply, keys: own.map((key) => key.subarray(length)) };
      }
      case Op.expiryList: {
        const { length } = this.prefix;
        const own = reply.keys.filter(({ key }) => this.prefix.equals(key.subarray(0, length)));
        return { ...reply, keys: own.map((one) => ({ ...one, key: one.key.subarray(length) })) };
      }
      case Op.streamChange:
      case Op.streamInfo:
        return reply.stream === null ? reply : { ...reply, stream: this.#stream(reply.stream) };
      case Op.streamList:
        return { ...reply, streams: reply.streams.map((stream) => this.#stream(stream)) };
      default:
        return reply;
    }
  }

  /** Prefixes the two fields that `rangeToWire` produces. */
  #range(fields: unknown[], at: number): void {
    const end = fields[at + 1];
    fields[at] = this.key(fields[at] as Uint8Array);
    if (end === true) fields[at + 1] = this.#end ?? true;
    else if (end !== null) fields[at + 1] = this.key(end as Uint8Array);
  }

  /** Prefixes the keys in the three fields that `txnToWire` produces. */
  #txn(fields: unknown[], at: number): void {
    const [compares, then, otherwise] = fields.slice(at) as [unknown[][], unknown[][], unknown[][]];
    for (const compare of compares) this.#range(compare, 2);
    for (const op of [...then, ...otherwise]) {
      if (op[0] === Op.txn) this.#txn(op, 1);
      else if (BEGIN_WITH_KEY.has(op[0])) op[1] = this.key(op[1] as Uint8Array);
      else this.#range(op, 1);
    }
  }

  #result(result: TxnOpResult): TxnOpResult {
    switch (result.kind) {
      case "put":
        return result.previous === null ? result : { ...result, previous: this.#without(result.previous) };
      case "delete":
        return { ...result, previous: result.previous.map((kv) => this.#without(kv)) };
      case "increment":
      case "append":
        return result;
      case "get":
        return { ...result, entries: result.entries.map((kv) => this.#without(kv)) };
      case "txn":
        return { ...result, results: result.results.map((one) => this.#result(one)) };
    }
  }

  #stream(stream: StreamInfo): StreamInfo {
    return { ...stream, name: stream.name.subarray(this.prefix.length) };
  }

  #without(kv: KeyValue): KeyValue {
    return { ...kv, key: kv.key.subarray(this.prefix.length) };
  }

  /** Strips the prefix by advancing each key's start offset. A key that is shorter than the prefix becomes empty. */
  #shorten({ numbers }: FrameKeyValues): void {
    for (let at = 0; at < numbers.length; at += COLUMNS)
      numbers[at] = Math.min((numbers[at] as number) + this.prefix.length, numbers[at + 1] as number);
  }
}
