import { RequestFault } from "../request/request-fault.js";
import type { Txn, TxnOp } from "../model.js";
import { byteString } from "../wire/values.js";

/** A put or a delete. Keys are Latin-1 strings, so they compare in byte order. */
interface Write {
  readonly isPut: boolean;
  readonly start: string;
  /** The exclusive end of a delete, or null if it has no upper bound. */
  readonly end: string | null;
  /** The index within the branch of the operation that makes this write. That operation may be a nested transaction. */
  operation: number;
}

/**
 * Rejects a transaction that could put a key twice, or both put and delete a key, as etcd does. A transaction uses one
 * revision, and a key can have only one version per revision. Writes in mutually exclusive branches do not conflict.
 * @throws {RequestFault}
 */
export function refuseDoubleWrites(txn: Txn): void {
  refuseInBranch(txn.then);
  refuseInBranch(txn.else);
}

function refuseInBranch(ops: readonly TxnOp[]): void {
  // A branch with a single operation, which is the usual case, can conflict only inside a nested transaction.
  if (ops.length > 1) checkBranch(ops);
  else for (const op of ops) if (op.kind === "txn") refuseDoubleWrites(op);
}

export function writesTwice(txn: Txn): boolean {
  try {
    refuseDoubleWrites(txn);
    return false;
  } catch (error) {
    if (error instanceof RequestFault) return true;
    throw error;
  }
}

/** Returns whether no branch of the transaction writes, so that it can be served as a read, without the log. */
export function isReadOnly(txn: Txn): boolean {
  return txn.then.every(onlyReads) && txn.else.every(onlyReads);
}

function onlyReads(op: TxnOp): boolean {
  return op.kind === "get" || (op.kind === "txn" && isReadOnly(op));
}

/** Returns all writes that the branch may make. @throws {RequestFault} if two of them conflict. */
function checkBranch(ops: readonly TxnOp[]): Write[] {
  const writes: Write[] = [];
  for (const [operation, op] of ops.entries()) {
    for (const write of writesOfOp(op)) {
      write.operation = operation;
      writes.push(write);
    }
  }
  if (hasConflict(writes))
    throw new RequestFault("the transaction puts a key twice, or puts it and deletes it, in one branch");
  return writes;
}

function writesOfOp(op: TxnOp): Write[] {
  switch (op.kind) {
    // An append cannot conflict: it writes a new key of its stream, which no other operation is allowed to write.
    case "append":
    case "get":
      return [];
    case "increment":
    case "put":
      return [{ isPut: true, start: byteString(op.key), end: null, operation: 0 }];
    case "delete": {
      const { start, end } = op.range;
      return [
        { isPut: false, start: byteString(start), end: end === null ? null : byteString(end), operation: 0 },
      ];
    }
    case "txn":
      // Only one of the two branches runs, so they cannot conflict. The caller gives all these writes the same
      // `operation`, and `hasConflict` ignores conflicts within one operation.
      return [...checkBranch(op.then), ...checkBranch(op.else)];
  }
}

/**
 * Returns whether one operation puts a key that another operation puts or deletes. The writes are sorted and swept
 * once, because comparing all pairs would take seconds for tens of thousands of operations (C5).
 */
function hasConflict(writes: Write[]): boolean {
  writes.sort(inOrder);
  let lastPut: Write | null = null;
  // `furthest` is the delete seen so far whose range ends highest. `runnerUp` is the highest-ending one among the other
  // operations, which the puts of `furthest`'s own operation are checked against.
  let furthest: Write | null = null;
  let runnerUp: Write | null = null;
  for (const write of writes) {
    const ownsFurthest: boolean = furthest?.operation === write.operation;
    if (write.isPut) {
      const isPutTwice: boolean = lastPut?.start === write.start && lastPut.operation !== write.operation;
      const rivalDelete = ownsFurthest ? runnerUp : furthest;
      if (isPutTwice || endsAbove(rivalDelete, write.start)) return true;
      lastPut = write;
    } else if (reachesFurther(write, furthest)) {
      if (!ownsFurthest) runnerUp = furthest;
      furthest = write;
    } else if (!ownsFurthest && reachesFurther(write, runnerUp)) runnerUp = write;
  }
  return false;
}

/** Orders writes by key. A delete comes before a put of its start key, so that the sweep sees the delete in time. */
function inOrder(a: Write, b: Write): number {
  if (a.start !== b.start) return a.start < b.start ? -1 : 1;
  return Number(a.isPut) - Number(b.isPut);
}

function endsAbove(deletion: Write | null, key: string): boolean {
  return deletion !== null && (deletion.end === null || key < deletion.end);
}

function reachesFurther(deletion: Write, other: Write | null): boolean {
  return other === null || (other.end !== null && endsAbove(deletion, other.end));
}
