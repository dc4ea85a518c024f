import {
  Op,
  expiryListRequest,
  streamChangeRequest,
  streamInfoRequest,
  streamListRequest,
} from "@raftkv/protocol";
import type {
  ErrorReply,
  KeyRange,
  Limits,
  RaftKvError,
  Reply,
  StreamChange,
  StreamSeek,
  WireRequest,
} from "@raftkv/protocol";
import type { Route } from "../transport/leader-finder.js";
import { bytesFault } from "./call.js";
import type { Call } from "./call.js";

const NO_KEY = new Uint8Array(0);

/** A call about streams or key TTLs. It resolves with the raw reply, whose byte arrays are views into the frame. */
class ReplyCall implements Call {
  readonly op: Op;
  readonly route: Route;
  readonly isWrite: boolean;
  readonly isIdempotent = false;
  readonly toWire: (id: number, deadlineMs: number) => WireRequest;
  readonly #key: Uint8Array;

  /** @param key the longest name or prefix in the request, which is checked against the key size limit. */
  constructor(op: Op, route: Route, key: Uint8Array, toWire: ReplyCall["toWire"]) {
    this.op = op;
    this.route = route;
    this.isWrite = op === Op.streamChange;
    this.#key = key;
    this.toWire = toWire;
  }

  fault(limits: Limits): RaftKvError | null {
    return bytesFault(this.#key, null, limits);
  }

  resultOf(reply: Exclude<Reply, ErrorReply>): unknown {
    return reply.op === this.op ? reply : undefined;
  }
}

function routeOf(linearizable: boolean): Route {
  return linearizable ? "linearizable" : "serializable";
}

export function streamChangeCall(name: Uint8Array, change: StreamChange): Call {
  return new ReplyCall(Op.streamChange, "write", name, (id, ms) => streamChangeRequest(id, ms, name, change));
}

export function streamInfoCall(name: Uint8Array, linearizable: boolean, seek: StreamSeek | null): Call {
  return new ReplyCall(Op.streamInfo, routeOf(linearizable), name, (id, ms) =>
    streamInfoRequest(id, ms, name, linearizable, seek),
  );
}

export function streamListCall(page: Parameters<typeof streamListRequest>[2]): Call {
  const { after, linearizable, prefix } = page;
  const longest = after !== null && after.length > prefix.length ? after : prefix;
  return new ReplyCall(Op.streamList, routeOf(linearizable), longest, (id, ms) =>
    streamListRequest(id, ms, page),
  );
}

/** This read takes the "write" route to the leader, because only the leader has the clock by which keys expire. */
export function expiryListCall(after: Uint8Array | null): Call {
  return new ReplyCall(Op.expiryList, "write", NO_KEY, (id, ms) => expiryListRequest(id, ms, after));
}

/** Lists the keys of a range that had a TTL at `revision`. On the wire, `true` stands for a range without an end. */
export function pastExpiryCall(range: KeyRange, revision: number): Call {
  return new ReplyCall(Op.expiryList, "write", NO_KEY, (id, ms) => [
    ...expiryListRequest(id, ms, null),
    [range.start, range.end ?? true, revision],
  ]);
}
