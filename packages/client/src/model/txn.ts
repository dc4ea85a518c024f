import type { Compare, NestedTxn } from "@raftkv/protocol";
import { invalid } from "../base/invalid.js";
import type { Bytes } from "../base/bytes.js";
import { checkOperation } from "./operations.js";
import type { Operation, OperationResult, Transaction } from "./operations.js";
import { NO_OPTIONS } from "../options/option-names.js";
import { REQUEST_OPTIONS } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";

/** The result of a committed transaction. */
export interface TxnResult<K extends Bytes = Bytes> {
  /** The store revision after the transaction. */
  readonly revision: number;
  /** True if all compares held and the `then` branch ran, and false if the `else` branch ran. */
  readonly succeeded: boolean;
  /** One result for each operation of that branch, in order. */
  readonly results: readonly OperationResult<K>[];
}

/** `withAll` passes at most this many arguments in one call. */
const SLICE = 16_384;

type Commit = (transaction: Transaction, options: RequestOptions) => Promise<unknown>;

type Step = Operation | Txn;

const EXTENDED =
  "this transaction has been extended by if(), then() or else(), and lacks what they have added. Each returns a new " +
  "transaction, so keep the result: txn = txn.if(…). For several variants, write a function that builds the common part";

/**
 * A transaction that is being built, from `client.txn`. Each of `if`, `then` and `else` returns a new one, so keep the
 * result. The old one is then used up and fails with INVALID_ARGUMENT, so that a program which drops a result cannot
 * commit without it. A finished transaction can be committed and nested any number of times. `K` is the type of its
 * keys.
 */
export class Txn<K extends Bytes = Bytes> {
  readonly #commit: Commit | null;
  readonly #compares: readonly Compare[];
  readonly #then: readonly Step[];
  readonly #else: readonly Step[];
  #isExtended = false;

  /** @internal Use `client.txn`, or `txn` for a nested transaction. */
  constructor(
    commit: Commit | null,
    compares: readonly Compare[] = [],
    then: readonly Step[] = [],
    otherwise: readonly Step[] = [],
  ) {
    this.#commit = commit;
    this.#compares = compares;
    this.#then = then;
    this.#else = otherwise;
  }

  /** Adds compares, all of which must hold. */
  if(...compares: readonly Compare[]): Txn<K> {
    for (const condition of compares) {
      if ((condition as Compare | undefined)?.range === undefined)
        throw invalid("if() takes conditions such as compare(key).version.equals(0)");
    }
    return compares.length === 0
      ? this
      : this.#next([...this.#compares, ...compares], this.#then, this.#else);
  }

  /** Adds operations that run if all compares hold. */
  then(...operations: readonly (Operation<K> | Txn<K>)[]): Txn<K> {
    refuseAwait(operations);
    if (operations.length === 0) return this;
    return this.#next(this.#compares, [...this.#then, ...operations.map(toStep)], this.#else);
  }

  /** Adds operations that run if any compare fails. */
  else(...operations: readonly (Operation<K> | Txn<K>)[]): Txn<K> {
    if (operations.length === 0) return this;
    return this.#next(this.#compares, this.#then, [...this.#else, ...operations.map(toStep)]);
  }

  /**
   * Runs the transaction atomically, at one revision. It fails like `put`. Putting a key twice, or both putting and
   * deleting it, is an INVALID_ARGUMENT.
   */
  commit(options: RequestOptions = NO_OPTIONS): Promise<TxnResult<K>> {
    try {
      REQUEST_OPTIONS.check("commit", options);
      if (this.#commit === null)
        throw invalid("txn() creates a nested transaction, which cannot be committed: use client.txn()");
      return this.#commit(this.build(), options) as Promise<TxnResult<K>>;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** @internal A nested transaction is built only now, because it may have been extended since it was nested. */
  build(): Transaction {
    if (this.#isExtended) throw invalid(EXTENDED);
    const [then, otherwise] = [this.#then.map(toOperation), this.#else.map(toOperation)];
    const ops = (operations: readonly Operation[]) => operations.map(({ op }) => op);
    return {
      txn: { compares: this.#compares, then: ops(then), else: ops(otherwise) },
      then,
      else: otherwise,
    };
  }

  #next(compares: readonly Compare[], then: readonly Step[], otherwise: readonly Step[]): Txn<K> {
    if (this.#isExtended) throw invalid(EXTENDED);
    this.#isExtended = true;
    return new Txn<K>(this.#commit, compares, then, otherwise);
  }
}

/** A compare that is passed to `txn` would be dropped, and leave a blind write. */
export function refuseArguments(given: readonly unknown[]): void {
  if (given.length > 0) throw invalid("txn() takes no arguments: write txn().if(…).then(…)");
}

/** Starts a nested transaction, to be passed to `then` or `else`. Transactions nest up to four levels deep. */
export function txn<K extends Bytes = Bytes>(...none: readonly never[]): Txn<K> {
  refuseArguments(none);
  return new Txn<K>(null);
}

/** Adds lists of any length, which would overflow the stack as the arguments of one call. */
export function withAll<K extends Bytes>(
  start: Txn<K>,
  compares: readonly Compare[],
  then: readonly (Operation<K> | Txn<K>)[],
  otherwise: readonly (Operation<K> | Txn<K>)[] = [],
): Txn<K> {
  let all = start;
  for (let at = 0; at < compares.length; at += SLICE) all = all.if(...compares.slice(at, at + SLICE));
  for (let at = 0; at < then.length; at += SLICE) all = all.then(...then.slice(at, at + SLICE));
  for (let at = 0; at < otherwise.length; at += SLICE) all = all.else(...otherwise.slice(at, at + SLICE));
  return all;
}

/** Rejects `await txn` without `commit()`. `await` passes two callbacks to `then`, and would otherwise hang. */
function refuseAwait(given: readonly unknown[]): void {
  const [, reject] = given;
  if (typeof reject !== "function") return;
  const message = "a transaction was awaited without commit(): await its commit() instead";
  (reject as (error: unknown) => void)(invalid(message));
}

/** Uses duck typing, because a transaction may come from another copy of this library. */
function isTxn(given: Operation | Txn): given is Txn {
  return typeof (given as Partial<Txn> | null | undefined)?.build === "function";
}

function toStep(given: Step): Step {
  return isTxn(given) ? given : checkOperation(given);
}

export function toOperation(given: Operation | Txn): Operation {
  if (!isTxn(given)) return checkOperation(given);
  const nested = given.build();
  const op: NestedTxn = { kind: "txn", ...nested.txn };
  return { op, asText: false, nested };
}
