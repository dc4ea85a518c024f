import type { Compare, KeyRange, Txn, TxnOp } from "@raftkv/protocol/model";
import { compareBytes, isEmptyRange } from "@raftkv/base";
import { lowerBound, nameOf } from "../bytes/bytes.js";
import { routesProblem } from "../state/catalog-change.js";
import type { Command } from "./command.js";
import { CommandTooLargeError, InvalidCommandError } from "../errors.js";
import { SETTING_NAMES } from "../state/settings.js";

/** The limits that a node checks before proposing a command. They are not checked again on apply (C7, F1). */
export interface CommandLimits {
  readonly keyBytesMax: number;
  readonly valueBytesMax: number;
  /** The limit on a transaction's operations, and separately on its compares. All branches count, at any depth. */
  readonly operationsMax: number;
  /** The maximum depth of nested transactions, counting the outermost. */
  readonly nestingMax: number;
  /** The maximum number of leases in one keep-alive. */
  readonly leasesMax: number;
  readonly routesMax: number;
  /** The TTL bounds apply to leases and sessions. */
  readonly ttlMsMin: number;
  readonly ttlMsMax: number;
}

/** Throws `CommandTooLargeError` if the command exceeds a limit, or `InvalidCommandError` if it is malformed. */
export function validateCommand(command: Command, limits: CommandLimits): void {
  switch (command.kind) {
    case "put":
    case "delete":
    case "increment":
    case "append":
      checkOp(command, limits);
      return;
    case "txn":
      checkTxn(command, limits);
      return;
    case "leaseGrant":
    case "sessionOpen":
      checkTtl(command.ttlMs, limits);
      return;
    case "leaseKeepAlive":
      checkCount("leasesMax", "leases in one keep-alive", command.leases.length, limits);
      return;
    case "catalogChange": {
      checkCount("routesMax", "routes of the catalog", command.routes.length, limits);
      for (const route of command.routes) checkRange(route, limits);
      const problem = routesProblem(command.routes);
      if (problem !== null) throw new InvalidCommandError(problem);
      return;
    }
    case "undo":
      checkCount("operationsMax", "changes of an undo", command.changes.length, limits);
      for (const [at, { key }] of command.changes.entries()) {
        checkKey(key, limits);
        const before = command.changes[at - 1];
        if (before !== undefined && compareBytes(before.key, key) >= 0)
          throw new InvalidCommandError("the keys of an undo must ascend");
      }
      return;
    case "settingsChange":
      for (const name of SETTING_NAMES) {
        const value = command.settings[name] ?? 1;
        if (Number.isSafeInteger(value) && value >= 1) continue;
        throw new InvalidCommandError(`${name} must be a positive integer, got ${value}`);
      }
      return;
    case "leaseRevoke":
    case "sessionKeepAlive":
    case "sessionClose":
    case "compact":
    case "clock":
    case "hashCheck":
    case "hashPart":
    case "streamChange":
    case "streamUpkeep":
    case "expire":
    case "revisionRaise":
    case "alarm":
    case "calendar":
    case "expiryResume":
    case "historyLimit":
    case "backupNote":
    case "quotaChange":
    case "authChange":
      return;
  }
}

function checkKey(key: Uint8Array, limits: CommandLimits): void {
  checkCount("keyBytesMax", "bytes of a key", key.length, limits);
}

function checkValue(value: Uint8Array, limits: CommandLimits): void {
  checkCount("valueBytesMax", "bytes of a value", value.length, limits);
}

/** Checks a range's bounds. They may exceed `keyBytesMax` by a byte, as one key's range ends at the key plus "\0". */
function checkRange({ start, end }: KeyRange, limits: CommandLimits): void {
  const bytesMax = limits.keyBytesMax + 1;
  if (start.length <= bytesMax && (end === null || end.length <= bytesMax)) return;
  checkKey(start, limits);
  if (end !== null) checkKey(end, limits);
}

function checkTtl(ttlMs: number, limits: CommandLimits): void {
  if (Number.isSafeInteger(ttlMs) && ttlMs >= limits.ttlMsMin && ttlMs <= limits.ttlMsMax) return;
  throw new InvalidCommandError(
    `the TTL must be from ${limits.ttlMsMin} ms (ttlMsMin) to ${limits.ttlMsMax} ms (ttlMsMax), got ${ttlMs} ms`,
  );
}

function checkCount(limit: keyof CommandLimits, what: string, found: number, limits: CommandLimits): void {
  const max = limits[limit];
  if (found > max) throw new CommandTooLargeError(limit, { max, found, what });
}

function checkTxn(txn: Txn, limits: CommandLimits): void {
  const counts = { operations: 0, compares: 0, nesting: 0 };
  countIn(txn, 1, counts);
  checkCount("operationsMax", "operations of a transaction", counts.operations, limits);
  checkCount("operationsMax", "compares of a transaction", counts.compares, limits);
  checkCount("nestingMax", "nesting depth of a transaction", counts.nesting, limits);
  checkParts(txn, limits);
  checkWrites(txn);
}

function countIn(
  txn: Txn,
  nesting: number,
  counts: { operations: number; compares: number; nesting: number },
): void {
  counts.nesting = Math.max(counts.nesting, nesting);
  counts.compares += txn.compares.length;
  counts.operations += txn.then.length + txn.else.length;
  for (const branch of [txn.then, txn.else]) {
    for (const op of branch) if (op.kind === "txn") countIn(op, nesting + 1, counts);
  }
}

function checkParts(txn: Txn, limits: CommandLimits): void {
  for (const compare of txn.compares) checkCompare(compare, limits);
  for (const branch of [txn.then, txn.else]) for (const op of branch) checkOp(op, limits);
}

function checkCompare(compare: Compare, limits: CommandLimits): void {
  checkRange(compare.range, limits);
  if (compare.target === "value") checkValue(compare.operand, limits);
  // No replica could decode such a number, so the entry would stop them all (F4).
  else if (!Number.isSafeInteger(compare.operand) || compare.operand < 0)
    throw new InvalidCommandError(`a compare's number must be from 0 to 2^53 - 1, got ${compare.operand}`);
}

function checkOp(op: TxnOp, limits: CommandLimits): void {
  switch (op.kind) {
    case "put":
      checkKey(op.key, limits);
      checkValue(op.value, limits);
      return;
    case "increment":
      checkKey(op.key, limits);
      return;
    case "append":
      checkKey(op.name, limits);
      return;
    case "delete":
    case "get":
      checkRange(op.range, limits);
      return;
    case "txn":
      checkParts(op, limits);
      return;
  }
}

/** The keys that operations may write in any branch, as latin1 strings, which sort like the keys. */
interface Writes {
  readonly puts: Set<string>;
  readonly deletes: { readonly start: string; readonly end: string | null }[];
}

/** As in etcd, a branch may not put a key twice, or both put and delete it. A key has one version per revision. */
function checkWrites(txn: Txn): Writes {
  const then = writesOf(txn.then);
  const otherwise = writesOf(txn.else);
  return {
    puts: new Set([...then.puts, ...otherwise.puts]),
    deletes: [...then.deletes, ...otherwise.deletes],
  };
}

/** Merges the writes of one branch, and throws at a conflict. An operation is identified by its `Writes` object. */
function writesOf(ops: readonly TxnOp[]): Writes {
  const writesPerOp = ops.map(writesOfOp);
  const putterOf = new Map<string, Writes>();
  for (const writes of writesPerOp) {
    for (const name of writes.puts) {
      if (putterOf.has(name)) throw duplicate(name, "is put twice");
      putterOf.set(name, writes);
    }
  }
  const deletes = writesPerOp.flatMap((writes) => writes.deletes);
  if (deletes.length > 0) checkDeletes(writesPerOp, putterOf);
  return { puts: new Set(putterOf.keys()), deletes };
}

/**
 * Throws if one operation deletes a key that another puts. An operation's own puts do not count, because a nested
 * transaction may delete in one branch what it puts in the other. The keys are sorted and searched, since comparing
 * each put with each delete would block the node for seconds (C5).
 */
function checkDeletes(writesPerOp: readonly Writes[], putterOf: ReadonlyMap<string, Writes>): void {
  const names = [...putterOf.keys()].sort();
  const putters = names.map((name) => putterOf.get(name));
  const nextOther = nextDifferent(putters);
  for (const deleter of writesPerOp) {
    for (const { start, end } of deleter.deletes) {
      const first = lowerBound(names, start);
      const firstOfOthers = putters[first] === deleter ? nextOther[first]! : first;
      const name = names[firstOfOthers];
      if (name !== undefined && (end === null || name < end)) throw duplicate(name, "is put and deleted");
    }
  }
}

/** Returns for each item the index of the next item that differs from it, or the length if there is none. */
function nextDifferent(items: readonly unknown[]): number[] {
  const next = items.map((_item, at) => at + 1);
  for (let at = items.length - 2; at >= 0; at -= 1) if (items[at] === items[at + 1]) next[at] = next[at + 1]!;
  return next;
}

function writesOfOp(op: TxnOp): Writes {
  switch (op.kind) {
    case "put":
    case "increment":
      return { puts: new Set([nameOf(op.key)]), deletes: [] };
    case "delete": {
      const { start, end } = op.range;
      if (isEmptyRange(op.range)) return { puts: new Set(), deletes: [] };
      return {
        puts: new Set(),
        deletes: [{ start: nameOf(start), end: end === null ? null : nameOf(end) }],
      };
    }
    case "get":
    case "append":
      return { puts: new Set(), deletes: [] };
    case "txn":
      return checkWrites(op);
  }
}

function duplicate(name: string, what: string): InvalidCommandError {
  return new InvalidCommandError(`the key ${JSON.stringify(name)} ${what} in one transaction`);
}
