// Complete requests, commands and clients of the native protocol.
import type { Command, CommandResult } from "@raftkv/fsm";
import { EVERYTHING, Op, encodeRecords } from "@raftkv/protocol";
import type {
  GetRequest,
  KeyRange,
  NestedTxn,
  RangeRequest,
  StreamChange,
  TxnAppend,
  TxnPut,
  TxnRequest,
  WireReply,
} from "@raftkv/protocol";
import { Scheduler } from "../../dist/scheduling/scheduler.js";
import { ClientAdmission } from "../../dist/service/scheduling/client-admission.js";
import { Login } from "../../dist/auth/login.js";
import type { RequestRefusal } from "../../dist/base/refusals.js";
import type { Requester } from "../../dist/native/requester.js";
import type { NativeSink } from "../../dist/native/watches.js";

export const HEAD = { requestId: 1, deadlineMs: 0 };
export const ALL_KEYS: KeyRange = { start: Buffer.alloc(0), end: null };

export function getOf(key: string, more: Partial<GetRequest> = {}): GetRequest {
  return { ...HEAD, op: Op.get, key: Buffer.from(key), revision: 0, linearizable: true, ...more };
}

export function rangeOf(more: Partial<RangeRequest> = {}): RangeRequest {
  return { ...HEAD, ...EVERYTHING, op: Op.range, range: ALL_KEYS, revision: 0, linearizable: true, ...more };
}

export function txnOf(more: Partial<TxnRequest> = {}): TxnRequest {
  return { ...HEAD, op: Op.txn, compares: [], then: [], else: [], predecessor: 0, ...more };
}

export function putOf(key: string | Buffer, { ttlMs = 0, lease = 0, value = Buffer.from("v") } = {}): TxnPut {
  const extra = ttlMs === 0 ? {} : { extra: { ttlMs, keepValue: false, keepLease: false, anyKey: false } };
  return { kind: "put", key: Buffer.from(key), value, lease, wantPrevious: false, ...extra };
}

export const deleteOf = (range: KeyRange) => ({ kind: "delete", range, wantPrevious: false }) as const;

export function nested(then: NestedTxn["then"], otherwise: NestedTxn["else"] = []): NestedTxn {
  return { kind: "txn", compares: [], then, else: otherwise };
}

export function appendOf(name: string, timestampMs: number | null = null): TxnAppend {
  const records = encodeRecords([{ body: Buffer.from("r"), headers: [] }]);
  return {
    kind: "append",
    name: Buffer.from(name),
    records,
    matchSeq: null,
    fence: Buffer.alloc(0),
    timestampMs,
  };
}

export const creation = (keepMs = 0): StreamChange => ({
  kind: "create",
  settings: { keepMs },
  ifExists: "update",
  startSeq: 0,
});

export function streamChangeOf(name: string, change = creation()): Command {
  return { kind: "streamChange", name: Buffer.from(name), change, nowMs: 0 };
}

export function refusedWith(code: RefusedCommand["code"], facts = {}): RefusedCommand {
  return { kind: "refused", code, facts };
}

type RefusedCommand = Extract<CommandResult, { kind: "refused" }>;

/** A client's connection that has only had small replies. `told` lists "answered", "applied" and the codes of refusals. */
export class RecordingClient implements Requester, NativeSink {
  readonly told: string[] = [];
  readonly replies: WireReply[] = [];
  login = new Login("", 0);
  closed = false;
  isBehind = false;
  unsentBytes = 0;
  admission: ClientAdmission;

  constructor(scheduler = new Scheduler({ requests: 1, bytes: 1 })) {
    this.admission = new ClientAdmission(scheduler, () => undefined);
    this.admission.replied(0, null);
  }

  answer(reply: WireReply): void {
    this.replies.push(reply);
    this.told.push("answered");
  }

  applied(): void {
    this.told.push("applied");
  }

  refused(_requestId: number, { code }: RequestRefusal): void {
    this.told.push(code);
  }

  warn(code: string): void {
    this.told.push(code);
  }

  tell(): void {}

  send(): void {}
}
