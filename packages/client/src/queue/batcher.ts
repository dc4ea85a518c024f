import { DEFAULT_LIMITS } from "@raftkv/protocol";
import type { RaftKvError, TxnOp } from "@raftkv/protocol";
import { setImmediate } from "@raftkv/protocol/timers";
import type { Operation, OperationResult } from "../operations.js";
import { pause } from "../recipes/waiting-line.js";
import { toOperation } from "../txn.js";
import type { Txn } from "../txn.js";
import type { QueueContext } from "./context.js";

/** The claim or the end of one job, as a nested transaction. Its compares must make it safe to send twice. */
export interface Step {
  /** `isInDoubt` says that an earlier copy of the step may have been applied. */
  readonly build: (isInDoubt: boolean) => Txn;
  /** The keys that another step might use too. Each maps to true if this step writes it. */
  readonly keys: ReadonlyMap<string, boolean>;
  /** If this returns true after a failed try, the step is rejected instead of being sent again. */
  readonly isNeedless?: () => boolean;
}

export interface StepResult {
  readonly revision: number;
  readonly succeeded: boolean;
  readonly results: readonly OperationResult[];
}

interface Pending {
  readonly step: Step;
  operation: Operation;
  readonly resolve: (result: StepResult) => void;
  readonly reject: (error: unknown) => void;
}

interface Batch {
  readonly members: Pending[];
  readonly written: Set<string>;
  operations: number;
}

export function isOutage(error: unknown): boolean {
  const { outcomeKnown, retryable } = Object(error) as Partial<RaftKvError>;
  return retryable === true || outcomeKnown === false;
}

/** Commits the steps of one event-loop turn in as few transactions as possible, and retries them through an outage. */
export class Batcher {
  readonly #context: QueueContext;
  readonly #signal: AbortSignal;
  readonly #report: (error: unknown) => void;
  #pending: Pending[] = [];

  constructor(context: QueueContext, signal: AbortSignal, report: (error: unknown) => void) {
    this.#context = context;
    this.#signal = signal;
    this.#report = report;
  }

  /** Rejects if the cluster refuses this very step, if the step has become needless, or if the signal aborts. */
  commit(step: Step): Promise<StepResult> {
    return new Promise((resolve, reject) => {
      this.#pending.push({ step, operation: toOperation(step.build(false)), resolve, reject });
      if (this.#pending.length === 1) setImmediate(() => this.#flush());
    });
  }

  #flush(): void {
    const operationsMax = (this.#context.limits() ?? DEFAULT_LIMITS).operationsInTxn;
    const batches: Batch[] = [];
    for (const pending of this.#pending.splice(0)) {
      const { keys } = pending.step;
      const operations = weightOf(pending.operation.op);
      // All compares of a transaction see the state before it, so a step must not use a key that an earlier one writes.
      const fits = (other: Batch): boolean =>
        other.operations + operations <= operationsMax &&
        ![...keys.keys()].some((key) => other.written.has(key));
      let batch = batches.find(fits);
      if (batch === undefined) batches.push((batch = { members: [], written: new Set(), operations: 0 }));
      batch.members.push(pending);
      batch.operations += operations;
      for (const [key, isWritten] of keys) if (isWritten) batch.written.add(key);
    }
    for (const { members } of batches) void this.#send(members, 0);
  }

  async #send(members: readonly Pending[], tries: number): Promise<void> {
    try {
      // The short pause ignores the signal, because Node.js warns when many batches listen to it.
      if (tries > 0) await pause(tries, null);
      const all = this.#context.client.txn().then(...members.map(({ operation }) => operation));
      const { results, revision } = await all.commit({ signal: this.#signal });
      for (const [at, result] of results.entries())
        if (result.kind === "txn")
          members[at]?.resolve({ revision, succeeded: result.succeeded, results: result.results });
    } catch (error) {
      this.#failed(members, tries, error);
    }
  }

  #failed(members: readonly Pending[], tries: number, error: unknown): void {
    if (this.#signal.aborted) {
      for (const { reject } of members) reject(this.#signal.reason);
    } else if (isOutage(error)) {
      this.#report(error);
      if (!(error as RaftKvError).outcomeKnown)
        for (const member of members) member.operation = toOperation(member.step.build(true));
      const isFull = (error as RaftKvError).code === "NO_SPACE";
      // A full disk still takes deletes, so the steps that store nothing are sent apart from the others.
      const [storing, others]: [Pending[], Pending[]] = [[], []];
      for (const member of members) {
        if (member.step.isNeedless?.() === true) member.reject(error);
        else (isFull && stores(member.operation.op) ? storing : others).push(member);
      }
      for (const part of [others, storing]) if (part.length > 0) void this.#send(part, tries + 1);
    } else if (members.length === 1) {
      members[0]?.reject(error);
    } else {
      // A refusal does not say which step caused it, so the batch is halved until that step is alone.
      const half = members.length >>> 1;
      for (const part of [members.slice(0, half), members.slice(half)]) void this.#send(part, 0);
    }
  }
}

function stores(op: TxnOp): boolean {
  if (op.kind === "txn") return op.then.some(stores) || op.else.some(stores);
  return op.kind !== "get" && op.kind !== "delete";
}

function weightOf(op: TxnOp): number {
  if (op.kind !== "txn") return 1;
  let weight = 1 + op.compares.length;
  for (const inner of op.then) weight += weightOf(inner);
  for (const inner of op.else) weight += weightOf(inner);
  return weight;
}
