import type {
  Compare,
  KeyRange,
  NestedTxn,
  PutExtra,
  SortTarget,
  Txn,
  TxnGet,
  TxnIncrement,
  TxnOp,
  TxnPut,
} from "@raftkv/protocol/model";
import { isSingleKey, singleKey } from "@raftkv/base";
import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import type { DeleteCommand } from "./command.js";
import { readAppend, writeAppend } from "./stream-codec.js";

/** The tag byte that precedes an encoded range. */
const ONE_KEY = 0;
const BOUNDED = 1;
const UNBOUNDED = 2;

/** Flags of a put and a delete. */
const WANT_PREVIOUS = 1;
const HAS_LEASE = 2;
const HAS_PUT_EXTRA = 4;
const IS_LARGE = 8;

/** Flags in a put's extra fields. */
const KEEP_VALUE = 1;
const KEEP_LEASE = 2;
const ANY_KEY = 4;

/** Flags of a get. */
const DESCENDING = 1;
const KEYS_ONLY = 2;
const COUNT_ONLY = 4;
const HAS_GET_EXTRA = 8;

/** An operation and its result are both encoded as the position in this list, starting at 1. */
export const OPS = [
  "put",
  "delete",
  "get",
  "txn",
  "increment",
  "append",
] as const satisfies readonly TxnOp["kind"][];
const TARGETS = [
  "value",
  "version",
  "create",
  "mod",
  "lease",
] as const satisfies readonly Compare["target"][];
const SORT_TARGETS = ["key", "version", "create", "mod", "value"] as const satisfies readonly SortTarget[];
const RELATIONS = ["=", "!=", "<", ">"] as const satisfies readonly Compare["relation"][];

function writePut(writer: ByteWriter, put: TxnPut): void {
  const { extra } = put;
  const flags = (put.wantPrevious ? WANT_PREVIOUS : 0) | (put.lease === 0 ? 0 : HAS_LEASE);
  writer.byte(extra === undefined ? flags : flags | HAS_PUT_EXTRA);
  if (put.lease !== 0) writer.varint(put.lease);
  writer.blob(put.key);
  writer.blob(put.value);
  if (extra === undefined) return;
  writer.varint(extra.ttlMs);
  writer.byte(
    (extra.keepValue ? KEEP_VALUE : 0) | (extra.keepLease ? KEEP_LEASE : 0) | (extra.anyKey ? ANY_KEY : 0),
  );
}

/** The caller passes `flags` if it has already read that byte. */
export function readPut(reader: ByteReader, flags = reader.byte()): TxnPut {
  const lease = (flags & HAS_LEASE) === 0 ? 0 : reader.varint();
  const key = reader.blob();
  const value = reader.blob();
  const wantPrevious = (flags & WANT_PREVIOUS) !== 0;
  if ((flags & HAS_PUT_EXTRA) === 0) return { kind: "put", key, value, lease, wantPrevious };
  return { kind: "put", key, value, lease, wantPrevious, extra: readPutExtra(reader) };
}

function readPutExtra(reader: ByteReader): PutExtra {
  const ttlMs = reader.varint();
  const flags = reader.byte();
  return {
    ttlMs,
    keepValue: (flags & KEEP_VALUE) !== 0,
    keepLease: (flags & KEEP_LEASE) !== 0,
    anyKey: (flags & ANY_KEY) !== 0,
  };
}

export function readIncrement(reader: ByteReader): TxnIncrement {
  return { kind: "increment", key: reader.blob(), by: reader.signed(), ttlMs: reader.varint() };
}

function writeDelete(writer: ByteWriter, command: DeleteCommand): void {
  writer.byte((command.wantPrevious ? WANT_PREVIOUS : 0) | (command.isLarge === true ? IS_LARGE : 0));
  writeRange(writer, command.range);
}

export function readDelete(reader: ByteReader): DeleteCommand {
  const flags = reader.byte();
  const plain = {
    kind: "delete",
    range: readRange(reader),
    wantPrevious: (flags & WANT_PREVIOUS) !== 0,
  } as const;
  return (flags & IS_LARGE) === 0 ? plain : { ...plain, isLarge: true };
}

/** Writes the compares, the `then` operations and the `else` operations, each preceded by its count. */
function writeTxn(writer: ByteWriter, txn: Txn): void {
  writer.varint(txn.compares.length);
  for (const compare of txn.compares) writeCompare(writer, compare);
  for (const branch of [txn.then, txn.else]) {
    writer.varint(branch.length);
    for (const op of branch) {
      writer.byte(OPS.indexOf(op.kind) + 1);
      writeOp(writer, op);
    }
  }
}

export function readTxn(reader: ByteReader): NestedTxn {
  const compares = reader.list(readCompare);
  const then = reader.list(readOp);
  return { kind: "txn", compares, then, else: reader.list(readOp) };
}

/** Writes an operation without its kind. It has the same fields as a command and within a transaction. */
export function writeOp(writer: ByteWriter, op: TxnOp): void {
  switch (op.kind) {
    case "put":
      writePut(writer, op);
      return;
    case "delete":
      writeDelete(writer, op);
      return;
    case "get":
      writeGet(writer, op);
      return;
    case "txn":
      writeTxn(writer, op);
      return;
    case "increment":
      writer.blob(op.key);
      writer.signed(op.by);
      writer.varint(op.ttlMs);
      return;
    case "append":
      writeAppend(writer, op);
      return;
  }
}

function readOp(reader: ByteReader): TxnOp {
  const number = reader.byte();
  const kind = OPS[number - 1];
  switch (kind) {
    case "put":
      return readPut(reader);
    case "delete":
      return readDelete(reader);
    case "get":
      return readGet(reader);
    case "txn":
      return readTxn(reader);
    case "increment":
      return readIncrement(reader);
    case "append":
      return readAppend(reader);
    default:
      return reader.fail(`operation ${number} is not in the range 1 to ${OPS.length}`);
  }
}

function writeGet(writer: ByteWriter, get: TxnGet): void {
  writer.byte(
    (get.order === "descending" ? DESCENDING : 0) |
      (get.keysOnly ? KEYS_ONLY : 0) |
      (get.countOnly ? COUNT_ONLY : 0) |
      (get.extra === undefined ? 0 : HAS_GET_EXTRA),
  );
  writeRange(writer, get.range);
  writer.varint(get.limit);
  writer.varint(get.minModRevision);
  writer.varint(get.maxModRevision);
  writer.varint(get.minCreateRevision);
  writer.varint(get.maxCreateRevision);
  if (get.extra === undefined) return;
  writer.varint(get.extra.revision);
  writer.byte(SORT_TARGETS.indexOf(get.extra.sortBy));
  writer.byte(get.extra.countAll ? 1 : 0);
}

function readGet(reader: ByteReader): TxnGet {
  const flags = reader.byte();
  const get: TxnGet = {
    kind: "get",
    range: readRange(reader),
    limit: reader.varint(),
    order: (flags & DESCENDING) === 0 ? "ascending" : "descending",
    keysOnly: (flags & KEYS_ONLY) !== 0,
    countOnly: (flags & COUNT_ONLY) !== 0,
    minModRevision: reader.varint(),
    maxModRevision: reader.varint(),
    minCreateRevision: reader.varint(),
    maxCreateRevision: reader.varint(),
  };
  if ((flags & HAS_GET_EXTRA) === 0) return get;
  const revision = reader.varint();
  const sortBy = SORT_TARGETS[reader.byte()] ?? reader.fail("the sort target is not in the range 0 to 4");
  return { ...get, extra: { revision, sortBy, countAll: reader.byte() !== 0 } };
}

function writeCompare(writer: ByteWriter, compare: Compare): void {
  writer.byte(TARGETS.indexOf(compare.target));
  writer.byte(RELATIONS.indexOf(compare.relation));
  writeRange(writer, compare.range);
  if (compare.target === "value") writer.blob(compare.operand);
  else writer.varint(compare.operand);
}

function readCompare(reader: ByteReader): Compare {
  const targetNumber = reader.byte();
  const target = TARGETS[targetNumber];
  if (target === undefined) reader.fail(`compare target ${targetNumber} is not in the range 0 to 4`);
  const relationNumber = reader.byte();
  const relation = RELATIONS[relationNumber];
  if (relation === undefined) reader.fail(`compare relation ${relationNumber} is not in the range 0 to 3`);
  const range = readRange(reader);
  return target === "value"
    ? { range, target, relation, operand: reader.blob() }
    : { range, target, relation, operand: reader.varint() };
}

function writeRange(writer: ByteWriter, range: KeyRange): void {
  const oneKey = isSingleKey(range);
  writer.byte(oneKey ? ONE_KEY : range.end === null ? UNBOUNDED : BOUNDED);
  writer.blob(range.start);
  if (!oneKey && range.end !== null) writer.blob(range.end);
}

function readRange(reader: ByteReader): KeyRange {
  const form = reader.byte();
  const start = reader.blob();
  switch (form) {
    case ONE_KEY:
      return singleKey(start);
    case BOUNDED:
      return { start, end: reader.blob() };
    case UNBOUNDED:
      return { start, end: null };
    default:
      return reader.fail(`unknown range tag ${form}`);
  }
}
