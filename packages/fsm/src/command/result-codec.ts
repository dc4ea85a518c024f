// Encodes the results of commands, for example those that sessions keep for retries and store in checkpoints.

import type { UndoVerdict } from "@raftkv/protocol/model";
import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import type { KeyValue } from "@raftkv/store";
import type { Appended, CommandResult, OpResult, TxnOutcome } from "./result.js";
import { OPS } from "./operation-codec.js";
import { readRefusal, writeRefusal } from "./refusal-codec.js";
import { readStreamInfo, writeStreamInfo } from "./stream-codec.js";
import { DEFAULT_SETTINGS, readSettings, writeSettings } from "../state/settings.js";

/** In a checkpoint, a kind is encoded as its position in this list, starting at 1. Never reuse a position. */
const KINDS = [
  "put",
  "delete",
  "txn",
  "leaseGrant",
  "leaseRevoke",
  "leaseKeepAlive",
  "sessionOpen",
  "sessionKeepAlive",
  "sessionClose",
  "compact",
  "catalogChange",
  "clock",
  "settingsChange",
  "notKept",
  "refused",
  "hashCheck",
  "increment",
  "append",
  "streamChange",
  "upkeep",
  "revisionRaise",
  "alarm",
  "authChange",
  "undo",
  "quotaChange",
] as const satisfies readonly CommandResult["kind"][];
const VERDICTS: readonly UndoVerdict[] = [
  "restore",
  "done",
  "changed",
  "expired",
  "lease",
  "stream",
  "compacted",
];

/** The approximate size of a key-value entry, excluding its key and value. */
export const ENTRY_BYTES = 32;

/** Returns the size of a result as it is counted against `resultBytesMax`. */
export function resultBytes(result: CommandResult | OpResult): number {
  switch (result.kind) {
    case "put":
      return result.previous === null ? 0 : entryBytes(result.previous);
    case "delete":
      return entriesBytes(result.previous);
    case "get":
      return entriesBytes(result.entries);
    case "txn":
      return result.results.reduce((sum, one) => sum + ENTRY_BYTES + resultBytes(one), 0);
    case "streamChange":
      return result.stream === null ? 0 : result.stream.name.length + result.stream.fence.length;
    case "leaseKeepAlive":
      return result.leases.length * ENTRY_BYTES;
    case "undo":
      return result.verdicts.length;
    default:
      return 0;
  }
}

export function entryBytes(entry: KeyValue): number {
  return entry.key.length + entry.value.length + ENTRY_BYTES;
}

export function entriesBytes(entries: readonly KeyValue[]): number {
  return entries.reduce((sum, entry) => sum + entryBytes(entry), 0);
}

export function writeResult(writer: ByteWriter, result: CommandResult): void {
  writer.byte(KINDS.indexOf(result.kind) + 1);
  switch (result.kind) {
    case "put":
    case "delete":
    case "txn":
    case "increment":
    case "append":
      writer.varint(result.revision);
      writeOpResult(writer, result);
      return;
    case "leaseGrant":
      writer.varint(result.lease);
      writer.varint(result.ttlMs);
      return;
    case "leaseRevoke":
      writer.varint(result.revision);
      writer.varint(result.deleted);
      return;
    case "leaseKeepAlive":
      writer.list(result.leases, (_, { lease, ttlMs }) => {
        writer.varint(lease);
        writer.varint(ttlMs);
      });
      return;
    case "sessionOpen":
      writer.varint(result.session);
      writer.varint(result.ttlMs);
      return;
    case "sessionKeepAlive":
      writer.varint(result.ttlMs);
      return;
    case "sessionClose":
    case "hashCheck":
      return;
    case "compact":
      writer.varint(result.floor);
      return;
    case "catalogChange":
      writer.varint(result.version);
      return;
    case "clock":
      for (const ids of [result.leases, result.sessions]) writer.list(ids, (_, id) => writer.varint(id));
      writer.varint(result.deleted);
      return;
    case "settingsChange":
      writeSettings(writer, result.settings);
      return;
    case "streamChange":
      writer.varint(result.revision);
      writer.byte((result.existed ? 1 : 0) | (result.stream === null ? 0 : 2));
      if (result.stream !== null) writeStreamInfo(writer, result.stream);
      return;
    case "upkeep":
      writer.varint(result.deleted);
      return;
    case "authChange":
      writer.varint(result.authRevision);
      return;
    case "quotaChange":
      writer.byte(result.existed ? 1 : 0);
      writer.byte(result.isCounted ? 1 : 0);
      return;
    case "undo":
      writer.varint(result.revision);
      writer.list(result.verdicts, (_, verdict) => writer.byte(VERDICTS.indexOf(verdict)));
      return;
    case "alarm":
      writer.byte(result.changed ? 1 : 0);
      return;
    case "revisionRaise":
    case "notKept":
      writer.varint(result.revision);
      return;
    case "refused":
      writeRefusal(writer, result);
      return;
  }
}

export function readResult(reader: ByteReader): CommandResult {
  const number = reader.byte();
  const kind = KINDS[number - 1];
  switch (kind) {
    case "put":
      return { kind, revision: reader.varint(), previous: readOptional(reader) };
    case "delete":
      return {
        kind,
        revision: reader.varint(),
        deleted: reader.varint(),
        previous: reader.list(readEntry),
      };
    case "txn":
      return { kind, revision: reader.varint(), ...readOutcome(reader) };
    case "leaseGrant":
      return { kind, lease: reader.varint(), ttlMs: reader.varint() };
    case "leaseRevoke":
      return { kind, revision: reader.varint(), deleted: reader.varint() };
    case "leaseKeepAlive":
      return { kind, leases: reader.list(() => ({ lease: reader.varint(), ttlMs: reader.varint() })) };
    case "sessionOpen":
      return { kind, session: reader.varint(), ttlMs: reader.varint() };
    case "sessionKeepAlive":
      return { kind, ttlMs: reader.varint() };
    case "sessionClose":
    case "hashCheck":
      return { kind };
    case "compact":
      return { kind, floor: reader.varint() };
    case "catalogChange":
      return { kind, version: reader.varint() };
    case "clock": {
      const leases = reader.list(() => reader.varint());
      const sessions = reader.list(() => reader.varint());
      return { kind, leases, sessions, deleted: reader.varint() };
    }
    case "settingsChange":
      return { kind, settings: { ...DEFAULT_SETTINGS, ...readSettings(reader) } };
    case "increment":
      return { kind, revision: reader.varint(), value: reader.signed() };
    case "append":
      return { kind, revision: reader.varint(), ...readAppended(reader) };
    case "streamChange": {
      const revision = reader.varint();
      const flags = reader.byte();
      return {
        kind,
        revision,
        existed: (flags & 1) !== 0,
        stream: (flags & 2) === 0 ? null : readStreamInfo(reader),
      };
    }
    case "upkeep":
      return { kind, deleted: reader.varint() };
    case "authChange":
      return { kind, authRevision: reader.varint() };
    case "quotaChange":
      return { kind, existed: reader.byte() !== 0, isCounted: reader.byte() !== 0 };
    case "undo": {
      const verdict = (): UndoVerdict =>
        VERDICTS[reader.byte()] ?? reader.fail("an unknown verdict of an undo");
      return { kind, revision: reader.varint(), verdicts: reader.list(verdict) };
    }
    case "alarm":
      return { kind, changed: reader.byte() !== 0 };
    case "revisionRaise":
    case "notKept":
      return { kind, revision: reader.varint() };
    case "refused":
      return readRefusal(reader);
    default:
      return reader.fail(`result ${number} is not in the range 1 to ${KINDS.length}`);
  }
}

function readAppended(reader: ByteReader): Appended {
  return { first: reader.varint(), next: reader.varint(), timestampMs: reader.varint() };
}

function readOutcome(reader: ByteReader): TxnOutcome {
  return { succeeded: reader.byte() !== 0, results: reader.list(readOpResult) };
}

/** Writes an operation's result without its kind. As a command's result, it follows the revision. */
function writeOpResult(writer: ByteWriter, result: OpResult): void {
  switch (result.kind) {
    case "put":
      writer.byte(result.previous === null ? 0 : 1);
      if (result.previous !== null) writeEntry(writer, result.previous);
      return;
    case "delete":
      writer.varint(result.deleted);
      writer.list(result.previous, writeEntry);
      return;
    case "increment":
      writer.signed(result.value);
      return;
    case "append":
      writer.varint(result.first);
      writer.varint(result.next);
      writer.varint(result.timestampMs);
      return;
    case "get":
      writer.byte((result.more ? 1 : 0) | (result.count === null ? 0 : 2));
      if (result.count !== null) writer.varint(result.count);
      writer.list(result.entries, writeEntry);
      return;
    case "txn":
      writer.byte(result.succeeded ? 1 : 0);
      writer.varint(result.results.length);
      for (const inner of result.results) {
        writer.byte(OPS.indexOf(inner.kind) + 1);
        writeOpResult(writer, inner);
      }
      return;
  }
}

function readOpResult(reader: ByteReader): OpResult {
  const number = reader.byte();
  const kind = OPS[number - 1];
  switch (kind) {
    case "put":
      return { kind, previous: readOptional(reader) };
    case "delete":
      return { kind, deleted: reader.varint(), previous: reader.list(readEntry) };
    case "increment":
      return { kind, value: reader.signed() };
    case "append":
      return { kind, ...readAppended(reader) };
    case "get": {
      const flags = reader.byte();
      const count = (flags & 2) === 0 ? null : reader.varint();
      return { kind, entries: reader.list(readEntry), more: (flags & 1) !== 0, count };
    }
    case "txn":
      return { kind, ...readOutcome(reader) };
    default:
      return reader.fail(`result ${number} of an operation is not in the range 1 to ${OPS.length}`);
  }
}

function writeEntry(writer: ByteWriter, entry: KeyValue): void {
  writer.blob(entry.key);
  writer.blob(entry.value);
  writer.varint(entry.createRevision);
  writer.varint(entry.modRevision);
  writer.varint(entry.version);
  writer.varint(entry.lease);
}

/** Copies the key and value, because the result outlives the input buffer. */
function readEntry(reader: ByteReader): KeyValue {
  return {
    key: Uint8Array.from(reader.blob()),
    value: Uint8Array.from(reader.blob()),
    createRevision: reader.varint(),
    modRevision: reader.varint(),
    version: reader.varint(),
    lease: reader.varint(),
  };
}

function readOptional(reader: ByteReader): KeyValue | null {
  return reader.byte() === 0 ? null : readEntry(reader);
}
