import { HistoryError } from "./errors.js";
import type { Balances, NumberedRecord, Operation, Outcome, Step, WatchMessage } from "./history.js";

/** The request fields of an operation, which are known when it is called. */
export type Invocation = DistributiveInvocation<Operation>;
type DistributiveInvocation<O> = O extends Operation
  ? Omit<O, "process" | "call" | "return" | "outcome" | AnswerOf<O>>
  : never;
/** The names of an operation's response fields. `value` and `token` belong to the request in some operations. */
type AnswerOf<O> = O extends { op: "read" | "get" }
  ? "value" | "modRevision" | "createRevision" | "version"
  : O extends { op: "release" | "guarded" }
    ? "accepted"
    : Exclude<keyof Answer, "value" | "steps">;

/** The response fields of an operation. Omitted fields count as not reported. */
export interface Answer {
  readonly value?: string | number | boolean | null;
  readonly swapped?: boolean;
  readonly modRevision?: number | null;
  readonly createRevision?: number | null;
  readonly version?: number | null;
  readonly revision?: number | null;
  readonly deleted?: boolean | null;
  readonly values?: readonly (string | number)[];
  readonly total?: number | null;
  /** All steps of a transaction, with the results of its reads filled in. */
  readonly steps?: readonly Step[];
  readonly done?: boolean | null;
  readonly balances?: Balances | null;
  readonly entries?: readonly (readonly [string, number])[] | null;
  readonly token?: number | null;
  readonly accepted?: boolean | null;
  readonly found?: boolean | null;
  readonly alive?: boolean | null;
  readonly returnMs?: number | null;
  readonly received?: readonly WatchMessage[] | null;
  readonly first?: number | null;
  readonly records?: readonly NumberedRecord[] | null;
}

const defaultAnswers: Readonly<Record<Operation["op"], Answer>> = {
  read: { value: null },
  write: {},
  cas: { swapped: false },
  get: { value: null, modRevision: null, createRevision: null, version: null },
  put: { revision: null },
  delete: { deleted: null, revision: null },
  add: {},
  members: { values: [] },
  increment: { total: null },
  total: { total: null },
  append: {},
  txn: {},
  transfer: { done: null },
  balances: { balances: null },
  submit: {},
  log: { entries: null },
  acquire: { token: null },
  release: {},
  guarded: { accepted: null },
  grant: { returnMs: null },
  renew: { found: null, returnMs: null },
  revoke: { returnMs: null },
  alive: { alive: null, returnMs: null },
  change: { revision: null },
  watch: { received: null },
  publish: { first: null },
  consume: { records: null },
  trim: {},
  fence: {},
};

interface RecordedCall {
  process: number;
  call: number;
  return: number | null;
  outcome: Outcome;
  /** True once `ok`, `fail` or `unknown` was called. `outcome` cannot show this, as it starts out as "unknown". */
  ended: boolean;
  readonly fields: Invocation;
  answer: Answer;
}

/** Records a history. Record each call before sending the request, and each response before the next call. */
export class HistoryRecorder {
  readonly #calls: RecordedCall[] = [];
  #position = 0;

  /** Records a call, and returns the id to pass to `ok`, `fail` or `unknown`. */
  call(process: number, invocation: Invocation): number {
    this.#position += 1;
    this.#calls.push({
      process,
      call: this.#position,
      return: null,
      outcome: "unknown",
      ended: false,
      fields: invocation,
      answer: defaultAnswers[invocation.op],
    });
    return this.#calls.length - 1;
  }

  ok(id: number, answer: Answer = {}): void {
    const record = this.#end(id);
    this.#recordResponse(record, "ok");
    record.answer = { ...record.answer, ...answer };
  }

  /** Records a failure. Use it only if the operation certainly had no effect. */
  fail(id: number): void {
    this.#recordResponse(this.#end(id), "fail");
  }

  /** Records that the client gave up without a response. */
  unknown(id: number): void {
    this.#end(id);
  }

  /** Returns all operations so far. Operations that are still pending have the outcome `unknown`. */
  history(): Operation[] {
    return this.#calls.map((record) => ({
      process: record.process,
      ...record.fields,
      ...record.answer,
      call: record.call,
      return: record.return,
      outcome: record.outcome,
    })) as Operation[];
  }

  #end(id: number): RecordedCall {
    const record = this.#calls[id];
    if (record === undefined) throw new HistoryError(`there is no operation ${id}`, null);
    if (record.ended) throw new HistoryError(`operation ${id} has ended before`, null);
    record.ended = true;
    return record;
  }

  #recordResponse(record: RecordedCall, outcome: Outcome): void {
    this.#position += 1;
    record.return = this.#position;
    record.outcome = outcome;
  }
}
