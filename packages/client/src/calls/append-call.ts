import { Op, appendRequest } from "@raftkv/protocol";
import type { ErrorReply, Limits, RaftKvError, Reply, TxnAppend, WireRequest } from "@raftkv/protocol";
import type { Part } from "../model/records.js";
import { SMALL_BYTES, appendBytesFault, appendTooLarge } from "./call.js";
import type { Call } from "./call.js";
import { TxnCall } from "./txn-call.js";
import { WriteCall } from "./write-call.js";

/** The result of an append. Its records have the sequence numbers in [first, next). */
export interface AppendResult {
  /** The sequence number of the first record. */
  readonly first: number;
  /** The sequence number that follows the last record. */
  readonly next: number;
  /** The timestamp of the last record. */
  readonly timestampMs: number;
  /** The store revision that the append created. */
  readonly revision: number;
}

export type AppendTarget = Pick<TxnAppend, "name" | "fence" | "matchSeq">;

export interface RecordsCall extends Call {
  /** Returns the timestamp that was assigned to the part at `index`. */
  timestampOf(index: number, result: AppendResult): number;
}

/** Returns the call that appends `parts`, each a run of records with one timestamp. Several need a transaction. */
export function appendCall(target: AppendTarget, parts: readonly [Part, ...Part[]]): RecordsCall {
  return parts.length === 1 ? new AppendCall(target, parts[0]) : new PartsCall(target, parts);
}

function appendOp({ name, fence, matchSeq }: AppendTarget, { bytes, timestampMs }: Part): TxnAppend {
  return { kind: "append", name, records: bytes, matchSeq, fence, timestampMs };
}

class AppendCall extends WriteCall implements RecordsCall {
  readonly #append: TxnAppend;
  readonly #part: Part;

  constructor(target: AppendTarget, part: Part) {
    super();
    this.#append = appendOp(target, part);
    this.#part = part;
  }

  get op(): typeof Op.append {
    return Op.append;
  }

  get isBulk(): boolean {
    return this.#part.bytes.length > SMALL_BYTES;
  }

  fault(limits: Limits): RaftKvError | null {
    return partFault(this.#part, limits);
  }

  toWire(id: number, deadlineMs: number, predecessor: number): WireRequest {
    return appendRequest(id, deadlineMs, this.#append, predecessor);
  }

  resultOf(reply: Exclude<Reply, ErrorReply>): AppendResult | undefined {
    if (reply.op !== Op.append) return undefined;
    const { first, next, timestampMs, revision } = reply;
    return { first, next, timestampMs, revision };
  }

  timestampOf(_index: number, result: AppendResult): number {
    return result.timestampMs;
  }
}

/** Sends records with different explicit timestamps as one transaction, with one append per timestamp. */
class PartsCall extends TxnCall implements RecordsCall {
  readonly #parts: readonly Part[];
  #timestamps: readonly number[] = [];

  constructor(target: AppendTarget, parts: readonly Part[]) {
    // Only the first append can start at `matchSeq`.
    const withoutMatchSeq = { ...target, matchSeq: null };
    const then = parts.map((part, at) => appendOp(at === 0 ? target : withoutMatchSeq, part));
    // The outer `then` and `else` only help `TxnCall` to decode results, which this class does itself.
    super({ txn: { compares: [], then, else: [] }, then: [], else: [] });
    this.#parts = parts;
  }

  override fault(limits: Limits): RaftKvError | null {
    return this.#parts.map((part) => partFault(part, limits)).find(Boolean) ?? super.fault(limits);
  }

  override resultOf(reply: Exclude<Reply, ErrorReply>): AppendResult | undefined {
    if (reply.op !== Op.txn) return undefined;
    const results = reply.results.filter((result) => result.kind === "append");
    const head = results[0];
    const last = results.at(-1);
    if (head === undefined || last === undefined) return undefined;
    this.#timestamps = results.map(({ timestampMs }) => timestampMs);
    return { first: head.first, next: last.next, timestampMs: last.timestampMs, revision: reply.revision };
  }

  timestampOf(index: number, result: AppendResult): number {
    return this.#timestamps[index] ?? result.timestampMs;
  }
}

function partFault({ bytes, count, headers }: Part, limits: Limits): RaftKvError | null {
  const allowed = limits.append;
  if (count > allowed.records) return appendTooLarge(count, "records", allowed.records, "append-records");
  if (headers > allowed.headers)
    return appendTooLarge(headers, "headers in one record", allowed.headers, "record-headers");
  return appendBytesFault(bytes, limits);
}
