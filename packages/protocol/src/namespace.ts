import { prefixRange } from "@raftkv/base";
import type { KeyRange, StreamInfo } from "./model.js";
import { COLUMNS } from "./reply/key-value-columns.js";
import type { FrameKeyValues, KeyValue } from "./reply/key-value-columns.js";
import { Op } from "./op.js";
import type { WireRequest } from "./op.js";
import type { ErrorReply, Reply, TxnOpResult } from "./reply/reply.js";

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
 *
 * Requests are changed in their wire form, where the keys have these positions:
 *
 *     request             [id, op, deadlineMs, key, …] or [id, op, deadlineMs, start, end, …]
 *     transaction         [id, op, deadlineMs, predecessor, compares, then, else]
 *     compare             [target, relation, start, end, operand]
 *     operation in it     [op, key, …], [op, start, end, …] or [op, compares, then, else]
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

  /** Prefixes the keys of a request in place, and returns it. The operation's own fields begin at index 3. */
  request(request: WireRequest): WireRequest {
    const [, op] = request;
    if (BEGIN_WITH_KEY.has(op)) request[3] = this.key(request[3] as Uint8Array);
    else if (op === Op.delete || op === Op.range) this.#prefixRangeFields(request, 3);
    else if (op === Op.txn) this.#prefixTxnFields(request, 4);
    // The prefix of `usage` and the `after` cursor of `streamList` are keys too, but may be null.
    if (op === Op.usage && request[3] !== null) request[3] = this.key(request[3] as Uint8Array);
    if (op === Op.streamList && request[4] !== null) request[4] = this.key(request[4] as Uint8Array);
    return request;
  }

  reply(reply: Answer): Answer {
    switch (reply.op) {
      case Op.put:
        return reply.previous === null ? reply : { ...reply, previous: this.#stripKeyValue(reply.previous) };
      case Op.delete:
        return { ...reply, previous: reply.previous.map((kv) => this.#stripKeyValue(kv)) };
      case Op.range:
        this.#stripColumns(reply.entries);
        return reply;
      case Op.txn:
        return { ...reply, results: reply.results.map((result) => this.#stripResult(result)) };
      case Op.leaseTimeToLive: {
        // Drops the lease's keys that are outside the namespace.
        const { length } = this.prefix;
        const keysInside = reply.keys.filter((key) => this.prefix.equals(key.subarray(0, length)));
        return { ...reply, keys: keysInside.map((key) => key.subarray(length)) };
      }
      case Op.expiryList: {
        const { length } = this.prefix;
        const keysInside = reply.keys.filter(({ key }) => this.prefix.equals(key.subarray(0, length)));
        return { ...reply, keys: keysInside.map((entry) => ({ ...entry, key: entry.key.subarray(length) })) };
      }
      case Op.streamChange:
      case Op.streamInfo:
        return reply.stream === null ? reply : { ...reply, stream: this.#stripStream(reply.stream) };
      case Op.streamList:
        return { ...reply, streams: reply.streams.map((stream) => this.#stripStream(stream)) };
      default:
        return reply;
    }
  }

  /** Prefixes the two fields that `rangeToWire` produces. The end is null for one key, and true for no bound. */
  #prefixRangeFields(fields: unknown[], at: number): void {
    const end = fields[at + 1];
    fields[at] = this.key(fields[at] as Uint8Array);
    if (end === true) fields[at + 1] = this.#end ?? true;
    else if (end !== null) fields[at + 1] = this.key(end as Uint8Array);
  }

  /** Prefixes the keys in the three fields that `txnToWire` produces. */
  #prefixTxnFields(fields: unknown[], at: number): void {
    const [compares, then, otherwise] = fields.slice(at) as [unknown[][], unknown[][], unknown[][]];
    for (const compare of compares) this.#prefixRangeFields(compare, 2);
    for (const op of [...then, ...otherwise]) {
      if (op[0] === Op.txn) this.#prefixTxnFields(op, 1);
      else if (BEGIN_WITH_KEY.has(op[0])) op[1] = this.key(op[1] as Uint8Array);
      else this.#prefixRangeFields(op, 1);
    }
  }

  #stripResult(result: TxnOpResult): TxnOpResult {
    switch (result.kind) {
      case "put":
        return result.previous === null
          ? result
          : { ...result, previous: this.#stripKeyValue(result.previous) };
      case "delete":
        return { ...result, previous: result.previous.map((kv) => this.#stripKeyValue(kv)) };
      case "increment":
      case "append":
        return result;
      case "get":
        return { ...result, entries: result.entries.map((kv) => this.#stripKeyValue(kv)) };
      case "txn":
        return { ...result, results: result.results.map((nestedResult) => this.#stripResult(nestedResult)) };
    }
  }

  #stripStream(stream: StreamInfo): StreamInfo {
    return { ...stream, name: stream.name.subarray(this.prefix.length) };
  }

  #stripKeyValue(kv: KeyValue): KeyValue {
    return { ...kv, key: kv.key.subarray(this.prefix.length) };
  }

  /**
   * Each entry has COLUMNS `numbers`, of which the first two are its key's start and end in the frame. Advancing the
   * start strips the prefix. A key that is shorter than the prefix becomes empty.
   */
  #stripColumns({ numbers }: FrameKeyValues): void {
    for (let at = 0; at < numbers.length; at += COLUMNS)
      numbers[at] = Math.min((numbers[at] as number) + this.prefix.length, numbers[at + 1] as number);
  }
}
