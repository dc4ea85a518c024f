import { Op, deleteRangeRequest, getRequest, incrementRequest, putRequest } from "@raftkv/protocol";
import type {
  ErrorReply,
  KeyRange,
  Limits,
  PutExtra,
  RaftKvError,
  Reply,
  TxnIncrement,
  WireRequest,
} from "@raftkv/protocol";
import type { Bytes } from "../base/bytes.js";
import { KeyValue, keyValueFromReply } from "../model/key-value.js";
import type { Route } from "../transport/leader-finder.js";
import { SMALL_BYTES, bytesFault, rangeFault } from "./call.js";
import type { Call } from "./call.js";
import { WriteCall } from "./write-call.js";

// Puts and gets are the hot path, so each call allocates one object and no closures.

export class PutCall extends WriteCall implements Call {
  readonly #key: Uint8Array;
  readonly #value: Uint8Array;
  readonly #lease: number;
  /** Whether the previous key is returned as a string, or null if the previous entry was not requested. */
  readonly #previousAsText: boolean | null;
  readonly #extra: PutExtra | undefined;

  constructor(
    key: Uint8Array,
    value: Uint8Array,
    lease: number,
    previousAsText: boolean | null,
    extra?: PutExtra,
  ) {
    super();
    this.#extra = extra;
    this.#key = key;
    this.#value = value;
    this.#lease = lease;
    this.#previousAsText = previousAsText;
  }

  get op(): typeof Op.put {
    return Op.put;
  }

  get isBulk(): boolean {
    return this.#key.length + this.#value.length > SMALL_BYTES;
  }

  fault(limits: Limits): RaftKvError | null {
    return bytesFault(this.#key, this.#value, limits);
  }

  toWire(id: number, deadlineMs: number): WireRequest {
    return putRequest(
      id,
      deadlineMs,
      this.#key,
      this.#value,
      this.#lease,
      this.#previousAsText !== null,
      this.#extra,
    );
  }

  resultOf(reply: Exclude<Reply, ErrorReply>): unknown {
    if (reply.op !== Op.put) return undefined;
    const { revision, previous } = reply;
    if (this.#previousAsText === null) return { revision };
    return {
      revision,
      previous: previous === null ? null : keyValueFromReply(previous, this.#previousAsText),
    };
  }
}

export class GetCall implements Call {
  readonly #key: Uint8Array;
  /** The key as the caller passed it, which is also the key of the result. */
  readonly #givenKey: Bytes;
  readonly #linearizable: boolean;
  readonly #revision: number;

  constructor(key: Uint8Array, givenKey: Bytes, linearizable: boolean, revision: number) {
    this.#key = key;
    this.#givenKey = givenKey;
    this.#linearizable = linearizable;
    this.#revision = revision;
  }

  get op(): typeof Op.get {
    return Op.get;
  }

  get route(): Route {
    return this.#linearizable ? "linearizable" : "serializable";
  }

  get isIdempotent(): boolean {
    return false;
  }

  get isWrite(): boolean {
    return false;
  }

  fault(limits: Limits): RaftKvError | null {
    return bytesFault(this.#key, null, limits);
  }

  toWire(id: number, deadlineMs: number): WireRequest {
    return getRequest(id, deadlineMs, this.#key, this.#linearizable, this.#revision);
  }

  resultOf(reply: Exclude<Reply, ErrorReply>): unknown {
    if (reply.op !== Op.get) return undefined;
    if (reply.value === null) return null;
    // The value is copied so that the caller's result does not keep the whole frame in memory (J).
    return new KeyValue(this.#givenKey, new Uint8Array(reply.value), reply);
  }
}

export class IncrementCall extends WriteCall implements Call {
  readonly #increment: TxnIncrement;

  constructor(increment: TxnIncrement) {
    super();
    this.#increment = increment;
  }

  get op(): typeof Op.increment {
    return Op.increment;
  }

  fault(limits: Limits): RaftKvError | null {
    return bytesFault(this.#increment.key, null, limits);
  }

  toWire(id: number, deadlineMs: number): WireRequest {
    const { by, key, ttlMs } = this.#increment;
    return incrementRequest(id, deadlineMs, key, by, ttlMs);
  }

  resultOf(reply: Exclude<Reply, ErrorReply>): unknown {
    return reply.op === Op.increment ? { value: reply.value, revision: reply.revision } : undefined;
  }
}

export class DeleteCall extends WriteCall implements Call {
  readonly #range: KeyRange;
  /** Whether the deleted keys are returned as strings, or null if the deleted entries were not requested. */
  readonly #previousAsText: boolean | null;

  constructor(range: KeyRange, previousAsText: boolean | null) {
    super();
    this.#range = range;
    this.#previousAsText = previousAsText;
  }

  get op(): typeof Op.delete {
    return Op.delete;
  }

  fault(limits: Limits): RaftKvError | null {
    return rangeFault(this.#range, limits);
  }

  toWire(id: number, deadlineMs: number): WireRequest {
    return deleteRangeRequest(id, deadlineMs, this.#range, this.#previousAsText !== null);
  }

  resultOf(reply: Exclude<Reply, ErrorReply>): unknown {
    if (reply.op !== Op.delete) return undefined;
    const { revision, deleted, previous } = reply;
    const asText = this.#previousAsText;
    if (asText === null) return { revision, deleted };
    return { revision, deleted, previous: previous.map((kv) => keyValueFromReply(kv, asText)) };
  }
}
