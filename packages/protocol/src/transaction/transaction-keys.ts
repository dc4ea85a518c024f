import { RequestFault } from "../request/request-fault.js";
import type { Txn, TxnOp } from "../model.js";

/** A put or a delete. Keys are strings of one character a byte, which compare as bytes. */
interface Write {
  readonly isPut: boolean;
  readonly start: string;
  /** Of a delete the first key behind it; null: there is none. */
  readonly end: string | null;
  /** Where the operation stands, in the list that is looked at, that it is or is in. */
  operation: number;
}

/**
 * Refuses a transaction one of whose paths puts a key twice, or puts a key and deletes it, as etcd does: all changes
 * of a transaction have one revision, and a key has one version in it. Branches of which only one can be carried out
 * do not disturb each other.
 * @throws {RequestFault}
 */
export function refuseDoubleWrites(txn: Txn): void {
  // Almost every transaction has no more than one write in a branch.
  if (txn.then.length > 1) writesOf(txn.then);
  else for (const op of txn.then) if (op.kind === "txn") refuseDoubleWrites(op);
  if (txn.else.length > 1) writesOf(txn.else);
  else for (const op of txn.else) if (op.kind === "txn") refuseDoubleWrites(op);
}

/** Whether `refuseDoubleWrites` would refuse the transaction. */
export function writesTwice(txn: Txn): boolean {
  try {
    refuseDoubleWrites(txn);
    return false;
  } catch (error) {
    if (error instanceof RequestFault) return true;
    throw error;
  }
}

/** Whether no path through a transaction writes: it is a read then, and can be answered without the log. */
export function isReadOnly(txn: Txn): boolean {
  return txn.then.every(onlyReads) && txn.else.every(onlyReads);
}

function onlyReads(op: TxnOp): boolean {
  return op.kind === "get" || (op.kind === "txn" && isReadOnly(op));
}

function writesOf(ops: readonly TxnOp[]): Write[] {
  const writes: Write[] = [];
  for (const [operation, op] of ops.entries()) {
    for (const write of writesOfOp(op)) {
      write.operation = operation;
      writes.push(write);
    }
  }
  if (meet(writes))
    throw new RequestFault("the transaction puts a key twice, or puts it and deletes it, in one branch");
  return writes;
}

function writesOfOp(op: TxnOp): Write[] {
  switch (op.kind) {
    // Each append writes a key of its own, which nothing else may write.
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
      // Of the two branches one is carried out.
      return [...writesOf(op.then), ...writesOf(op.else)];
  }
}

/**
 * Whether a key is put by one operation, and put or deleted by another. In one pass in the order of the keys: each put compared with each delete takes
 * seconds where a transaction may have some ten thousand (C5).
 */
function meet(writes: Write[]): boolean {
  writes.sort(inOrder);
  let put: Write | null = null;
  /** The delete so far that reaches furthest, and the one that does among those of other operations. */
  let far: Write | null = null;
  let other: Write | null = null;
  for (const write of writes) {
    const { isPut, operation, start } = write;
    if (isPut) {
      if (put?.start === start && put.operation !== operation) return true;
      const near = far?.operation === operation ? other : far;
      if (near !== null && (near.end === null || start < near.end)) return true;
      put = write;
    } else if (far === null || reachesFurther(write, far)) {
      if (far?.operation !== operation) other = far;
      far = write;
    } else if (far.operation !== operation && (other === null || reachesFurther(write, other))) other = write;
  }
  return false;
}

/** Deletes before the puts of the key with which they begin. */
function inOrder(one: Write, two: Write): number {
  if (one.start !== two.start) return one.start < two.start ? -1 : 1;
  return Number(one.isPut) - Number(two.isPut);
}

function reachesFurther(one: Write, two: Write): boolean {
  return two.end !== null && (one.end === null || one.end > two.end);
}

function toText(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
}
