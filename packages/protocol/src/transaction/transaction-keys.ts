import { RequestFault } from "../request/request-fault.js";
import type { Txn, TxnOp } from "../model.js";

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
  // A branch with a single operation, which is the usual case, can conflict only inside a nested transaction.
  if (txn.then.length > 1) checkBranch(txn.then);
  else for (const op of txn.then) if (op.kind === "txn") refuseDoubleWrites(op);
  if (txn.else.length > 1) checkBranch(txn.else);
  else for (const op of txn.else) if (op.kind === "txn") refuseDoubleWrites(op);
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
      return [{ isPut: true, start: toText(op.key), end: null, operation: 0 }];
    case "delete": {
      const { start, end } = op.range;
      return [{ isPut: false, start: toText(start), end: end === null ? null : toText(end), operation: 0 }];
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
  // `furthest` is the delete seen so far whose range ends highest. A put conflicts if its key is below that end, unless
  // both belong to the same operation. In that case the put is checked against `runnerUp`, the highest-ending delete of
  // any other operation.
  let furthest: Write | null = null;
  let runnerUp: Write | null = null;
  for (const write of writes) {
    const { isPut, operation, start } = write;
    if (isPut) {
      if (lastPut?.start === start && lastPut.operation !== operation) return true;
      const rivalDelete = furthest?.operation === operation ? runnerUp : furthest;
      if (rivalDelete !== null && (rivalDelete.end === null || start < rivalDelete.end)) return true;
      lastPut = write;
    } else if (furthest === null || reachesFurther(write, furthest)) {
      if (furthest?.operation !== operation) runnerUp = furthest;
      furthest = write;
    } else if (furthest.operation !== operation && (runnerUp === null || reachesFurther(write, runnerUp)))
      runnerUp = write;
  }
  return false;
}

/** Orders writes by key. A delete comes before a put of its start key, so that the sweep sees the delete in time. */
function inOrder(a: Write, b: Write): number {
  if (a.start !== b.start) return a.start < b.start ? -1 : 1;
  return Number(a.isPut) - Number(b.isPut);
}

function reachesFurther(a: Write, b: Write): boolean {
  return b.end !== null && (a.end === null || a.end > b.end);
}

function toText(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
}
