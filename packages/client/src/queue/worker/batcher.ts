import { RaftKvError } from "@raftkv/protocol";
import type { Compare, TxnOp } from "@raftkv/protocol";
import { setImmediate } from "@raftkv/base/timers";
import { compare } from "../../model/operations.js";
import type { Operation, OperationResult } from "../../model/operations.js";
import { pause, willPass } from "../../base/passing.js";
import type { QueueContext } from "../context.js";

/** One operation of a worker, such as claiming jobs or completing one. It must be safe to send twice. */
export interface Step {
  readonly operation: Operation;
  /** The keys that another step might use too. Each maps to true if this step writes it. */
  readonly keys?: ReadonlyMap<string, boolean> | undefined;
  /** If this returns true after a failed try, the step is rejected instead of being sent again. */
  readonly isNeedless?: (mayHaveBeenApplied: boolean) => boolean;
}

interface PendingStep {
  readonly step: Step;
  mayHaveBeenApplied: boolean;
  readonly resolve: (result: OperationResult) => void;
  readonly reject: (error: unknown) => void;
}

/** The worker's epoch, which is its work under one lease. */
interface Owner {
  /** The epoch's key under `claimer`, which exists as long as the lease does. */
  readonly key: string;
  readonly signal: AbortSignal;
  readonly report: (error: unknown) => void;
  /** Ends the epoch, which aborts `signal`. */
  readonly abandon: (reason: unknown) => void;
}

interface Batch {
  readonly members: PendingStep[];
  readonly written: Set<string>;
  operations: number;
}

export function leaseEnded(): RaftKvError {
  return new RaftKvError("LEASE_NOT_FOUND", "the worker's lease has ended");
}

/**
 * Commits the steps of one event-loop turn in as few transactions as possible, and retries them through an outage.
 * Every transaction checks that the epoch's key under `claimer` still exists (C15).
 */
export class Batcher {
  readonly #context: QueueContext;
  readonly #owner: Owner;
  readonly #isAlive: Compare;
  #pending: PendingStep[] = [];

  constructor(context: QueueContext, owner: Owner) {
    this.#context = context;
    this.#owner = owner;
    this.#isAlive = compare(owner.key).version.greaterThan(0);
  }

  /** Rejects if the cluster refuses this very step, if the step has become needless, or if the epoch ends. */
  commit(step: Step): Promise<OperationResult> {
    return new Promise((resolve, reject) => {
      this.#pending.push({ step, mayHaveBeenApplied: false, resolve, reject });
      if (this.#pending.length === 1) setImmediate(() => this.#flush());
    });
  }

  #flush(): void {
    const operationsMax = this.#context.limits().operationsInTxn;
    const batches = packSteps(this.#pending.splice(0), operationsMax);
    for (const { members } of batches) void this.#send(members, 0);
  }

  async #send(members: readonly PendingStep[], tries: number, after?: RaftKvError): Promise<void> {
    const { abandon, signal } = this.#owner;
    try {
      // The short pause ignores the signal, because Node.js warns when many batches listen to it.
      if (tries > 0) await pause(tries, null, after);
      const operations = members.map(({ step }) => step.operation);
      const transaction = this.#context.client
        .txn()
        .if(this.#isAlive)
        .then(...operations);
      const { results, succeeded } = await transaction.commit({ signal });
      if (!succeeded) {
        abandon(leaseEnded());
        signal.throwIfAborted();
      }
      for (const [at, result] of results.entries()) members[at]?.resolve(result);
    } catch (error) {
      this.#failed(members, tries, error);
    }
  }

  #failed(members: readonly PendingStep[], tries: number, error: unknown): void {
    const { report, signal } = this.#owner;
    if (signal.aborted) {
      for (const { reject } of members) reject(signal.reason);
    } else if (willPass(error)) {
      report(error);
      this.#retry(members, tries, error);
    } else if (members.length === 1) {
      members[0]?.reject(error);
    } else {
      // A refusal does not say which step caused it, so the batch is halved until that step is alone.
      const half = members.length >>> 1;
      for (const part of [members.slice(0, half), members.slice(half)]) void this.#send(part, 0);
    }
  }

  #retry(members: readonly PendingStep[], tries: number, outage: RaftKvError): void {
    // A full disk still takes deletes, so the steps that store nothing are sent apart from the others.
    const needingSpace: PendingStep[] = [];
    const others: PendingStep[] = [];
    for (const member of members) {
      const { isNeedless, operation } = member.step;
      member.mayHaveBeenApplied ||= !outage.outcomeKnown;
      if (isNeedless?.(member.mayHaveBeenApplied) === true) member.reject(outage);
      else if (outage.code === "NO_SPACE" && stores(operation.op)) needingSpace.push(member);
      else others.push(member);
    }
    for (const part of [others, needingSpace]) if (part.length > 0) void this.#send(part, tries + 1, outage);
  }
}

/** Puts each step into the first batch that can take it. */
function packSteps(steps: readonly PendingStep[], operationsMax: number): Batch[] {
  const batches: Batch[] = [];
  for (const pending of steps) {
    const { keys, operation } = pending.step;
    const operations = weightOf(operation.op);
    const usedKeys = keys === undefined ? [] : [...keys.keys()];
    // All compares of a transaction see the state before it, so a step must not use a key that an earlier one writes.
    const fits = (candidate: Batch): boolean =>
      candidate.operations + operations <= operationsMax &&
      !usedKeys.some((key) => candidate.written.has(key));
    let batch = batches.find(fits);
    if (batch === undefined) {
      // A new batch starts at one operation, which is the compare `#isAlive`.
      batch = { members: [], written: new Set(), operations: 1 };
      batches.push(batch);
    }
    batch.members.push(pending);
    batch.operations += operations;
    for (const [key, isWritten] of keys ?? []) if (isWritten) batch.written.add(key);
  }
  return batches;
}

function stores(op: TxnOp): boolean {
  if (op.kind === "txn") return op.then.some(stores) || op.else.some(stores);
  return op.kind !== "get" && op.kind !== "delete";
}

/** Returns how much an operation counts towards the cluster's limit of operations in a transaction. */
function weightOf(op: TxnOp): number {
  if (op.kind !== "txn") return 1;
  let weight = 1 + op.compares.length;
  for (const inner of op.then) weight += weightOf(inner);
  for (const inner of op.else) weight += weightOf(inner);
  return weight;
}
