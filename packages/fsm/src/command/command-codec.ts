// An encoded command has its log format, its kind, its log time, an envelope and then its own fields. The envelope says
// who sent the command (user and client), and gives its place in a session, which makes retries safe (F3).
//
//   byte      the log format
//   byte      the kind, plus the flags WITH_USER and WITH_CLIENT
//   6 bytes   the log time
//   varint    with WITH_USER: the user, followed by a byte that says whether a member forwarded the command
//   varint    with WITH_CLIENT: the client's number, or 0 followed by its label
//   varint    the session, or 0
//   varints   with a session: `number`, `answeredBelow` and `predecessor`
import type { KeySet } from "../auth/key-set.js";
import { readUsersChange, writeUsersChange } from "../auth/users-change.js";
import { ByteReader } from "../bytes/byte-reader.js";
import { ByteWriter } from "../bytes/byte-writer.js";
import type { Command, Envelope } from "./command.js";
import { CommandFormatError } from "../errors.js";
import {
  LOG_FORMAT,
  LOG_FORMAT_BASE,
  STAMPS_FORMAT,
  STREAMS_FORMAT,
  demandKnownFormat,
} from "./log-format.js";
import { readUndo, writeUndo } from "./undo-codec.js";
import { readDelete, readIncrement, readPut, readTxn, writeOp } from "./operation-codec.js";
import { readRoute, writeRoute } from "./route-codec.js";
import { readAppend, readStreamChange, writeStreamChange } from "./stream-codec.js";
import type { ClientRef } from "../history/authors.js";
import { readQuotaChange, writeQuotaChange } from "../quotas/quota-limits.js";
import { readAlarm, writeAlarm } from "../state/alarms.js";
import { readBackupNote, writeBackupNote } from "../state/backup-note.js";
import { readSettings, writeSettings } from "../state/settings.js";
import type { PlacedPut } from "@raftkv/store";
import { formatOf } from "./command-kinds.js";

/** A command's kind is encoded as its position in this list, starting at 1. See docs/internals/command-format.md. */
export const KINDS = [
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
  "hashCheck",
  "hashPart",
  "increment",
  "append",
  "streamChange",
  "streamUpkeep",
  "expire",
  "revisionRaise",
  "alarm",
  "authChange",
  "calendar",
  "expiryResume",
  "historyLimit",
  "undo",
  "backupNote",
  "quotaChange",
] as const satisfies readonly Command["kind"][];

const KIND_BYTES: ReadonlyMap<Command["kind"], number> = new Map(KINDS.map((kind, i) => [kind, i + 1]));
/** Added to the kind byte if the envelope has a user, or a client. */
const WITH_USER = 0x80;
const WITH_CLIENT = 0x40;
const KIND_MASK = 0x3f;
const STAMP_MS_MAX = 2 ** 48 - 1;

export interface DecodedCommand {
  readonly envelope: Envelope;
  /** The log time at which the leader encoded the command (F5). */
  readonly stampMs: number;
  /** Keys and values are views into the input. */
  readonly command: Command;
}

export function encodedSize(command: Command, envelope: Envelope): number {
  const writer = new ByteWriter(null, 0);
  write(writer, command, envelope, 0);
  return writer.at;
}

/** Encodes a command at `offset`. The target must have room for `encodedSize` bytes. */
export function encodeInto(
  command: Command,
  envelope: Envelope,
  stampMs: number,
  target: Uint8Array,
  offset: number,
): void {
  write(new ByteWriter(target, offset), command, envelope, stampMs);
}

/**
 * @throws {CommandFormatError} if the bytes are malformed.
 * @throws {NewerFormatError} if a newer version wrote them.
 */
export function decode(bytes: Uint8Array): DecodedCommand {
  const reader = new CommandReader(LOG_FORMAT);
  reader.open(bytes);
  const { stampMs, session, number, answeredBelow, predecessor, user, isForwarded, client } = reader;
  const place = { session, number, answeredBelow, predecessor };
  const inSession = client === 0 ? place : { session, number, answeredBelow, predecessor, client };
  return {
    stampMs,
    envelope: user === 0 ? inSession : { ...inSession, user, isForwarded },
    command: reader.command(),
  };
}

/** Returns a command's stamp. Every format keeps it in this place, so it dates even an entry of a newer one. */
export function stampIn(bytes: Uint8Array): number {
  return bytes.subarray(2, 8).reduceRight((stampMs, byte) => stampMs * 256 + byte, 0);
}

/**
 * A reusable command decoder that avoids allocating for the most common commands. `open` reads the envelope. The caller
 * then calls `command`, or reads a put field by field.
 */
export class CommandReader extends ByteReader implements Envelope {
  kind: Command["kind"] = "clock";
  stampMs = 0;
  session = 0;
  number = 0;
  answeredBelow = 0;
  predecessor = 0;
  user = 0;
  isForwarded = false;
  client: ClientRef = 0;

  readonly #logFormat: number;
  readonly #put = {
    keySource: this.bytes,
    keyFrom: 0,
    keyTo: 0,
    valueSource: this.bytes,
    valueFrom: 0,
    valueTo: 0,
  };

  /** @param logFormat the newest log format to accept. */
  constructor(logFormat: number) {
    super((message) => new CommandFormatError(`invalid command: ${message}`));
    this.#logFormat = logFormat;
  }

  /** @throws {CommandFormatError | NewerFormatError} if the envelope is malformed or of a newer format. */
  override open(bytes: Uint8Array, from = 0, to = bytes.length): void {
    super.open(bytes, from, to);
    const format = this.byte();
    demandKnownFormat(format, this.#logFormat);
    if (format < LOG_FORMAT_BASE) this.fail(`format ${format}`);
    const kindByte = this.byte();
    const kind = KINDS[(kindByte & KIND_MASK) - 1];
    if (kind === undefined) this.fail(`kind ${kindByte} is not in the range 1 to ${KINDS.length}`);
    this.kind = kind;
    this.stampMs = this.uint48();
    const hasUser = (kindByte & WITH_USER) !== 0;
    this.user = hasUser ? this.varint() : 0;
    this.isForwarded = hasUser && this.byte() !== 0;
    this.client = (kindByte & WITH_CLIENT) !== 0 ? readClient(this) : 0;
    this.session = this.varint();
    if (this.session === 0) {
      this.number = 0;
      this.answeredBelow = 0;
      this.predecessor = 0;
      return;
    }
    this.number = this.varint();
    this.answeredBelow = this.varint();
    this.predecessor = this.varint();
  }

  /** Locates a put's key and value without copying them. The result is valid until the next call. */
  placedPut(): PlacedPut {
    const put = this.#put;
    put.keySource = this.bytes;
    put.valueSource = this.bytes;
    const keyBytes = this.skipBlob();
    put.keyTo = this.at;
    put.keyFrom = this.at - keyBytes;
    const valueBytes = this.skipBlob();
    put.valueTo = this.at;
    put.valueFrom = this.at - valueBytes;
    this.end();
    return put;
  }

  /** Skips a key and returns whether `keys` contains it. */
  isKeyIn(keys: KeySet): boolean {
    const length = this.skipBlob();
    return keys.has(this.bytes, this.at - length, this.at);
  }

  /** Decodes the command that follows the envelope. Throws if any input is left over. */
  command(): Command {
    const command = readCommand(this, this.kind);
    this.end();
    return command;
  }
}

/** The first byte is the oldest log format that can express both the command and its envelope. */
function write(writer: ByteWriter, command: Command, envelope: Envelope, stampMs: number): void {
  const { client = 0, user = 0 } = envelope;
  writer.byte(Math.max(formatOf(command), user === 0 ? 0 : STREAMS_FORMAT, client === 0 ? 0 : STAMPS_FORMAT));
  const flags = (user === 0 ? 0 : WITH_USER) + (client === 0 ? 0 : WITH_CLIENT);
  writer.byte((KIND_BYTES.get(command.kind) ?? 0) + flags);
  writer.uint48(Math.min(stampMs, STAMP_MS_MAX));
  if (user !== 0) {
    writer.varint(user);
    writer.byte(envelope.isForwarded === true ? 1 : 0);
  }
  if (client !== 0) writeClient(writer, client);
  writer.varint(envelope.session);
  if (envelope.session !== 0) {
    writer.varint(envelope.number);
    writer.varint(envelope.answeredBelow);
    writer.varint(envelope.predecessor);
  }
  writeCommand(writer, command);
}

function writeClient(writer: ByteWriter, client: ClientRef): void {
  writer.varint(typeof client === "number" ? client : 0);
  if (typeof client === "string") writer.text(client);
}

function readClient(reader: ByteReader): ClientRef {
  const number = reader.varint();
  return number === 0 ? reader.text() : number;
}

function writeCommand(writer: ByteWriter, command: Command): void {
  switch (command.kind) {
    case "put":
    case "delete":
    case "txn":
    case "increment":
    case "append":
      writeOp(writer, command);
      return;
    case "streamChange":
      writer.blob(command.name);
      writer.varint(command.nowMs);
      writeStreamChange(writer, command.change);
      return;
    case "streamUpkeep":
      writer.blob(command.name);
      for (const number of [command.nowMs, command.version, command.seq]) writer.varint(number);
      return;
    case "expire":
      writer.list(command.keys, (_, key) => writer.blob(key));
      return;
    case "undo":
      writeUndo(writer, command);
      return;
    case "revisionRaise":
      writer.varint(command.revision);
      writer.byte(command.compact ? 1 : 0);
      return;
    case "authChange":
      writeUsersChange(writer, command.change);
      return;
    case "alarm":
      writer.byte(command.raise ? 1 : 0);
      writeAlarm(writer, command);
      return;
    case "leaseGrant":
      writer.varint(command.ttlMs);
      if (command.chosen === undefined) return;
      writer.varint(command.chosen.lease);
      writer.wide(command.chosen.id);
      return;
    case "sessionOpen":
      writer.varint(command.ttlMs);
      return;
    case "leaseRevoke":
      writer.varint(command.lease);
      return;
    case "leaseKeepAlive":
      writer.list(command.leases, (_, lease) => writer.varint(lease));
      return;
    case "compact":
      writer.varint(command.revision);
      return;
    case "catalogChange":
      writer.varint(command.expectedVersion);
      writer.list(command.routes, (_, route) => writeRoute(writer, route));
      return;
    case "settingsChange":
      writeSettings(writer, command.settings);
      return;
    case "hashPart":
      writer.blob(command.start);
      return;
    case "calendar":
      writer.varint(command.originMs);
      return;
    case "quotaChange":
      writeQuotaChange(writer, command.change);
      return;
    case "backupNote":
      writeBackupNote(writer, command);
      return;
    case "historyLimit":
      writer.varint(command.keepMs === null ? 0 : command.keepMs + 1);
      return;
    case "expiryResume":
    case "sessionKeepAlive":
    case "sessionClose":
    case "clock":
    case "hashCheck":
      return;
  }
}

function readCommand(reader: CommandReader, kind: Command["kind"]): Command {
  switch (kind) {
    case "put":
      return readPut(reader);
    case "delete":
      return readDelete(reader);
    case "txn":
      return readTxn(reader);
    case "increment":
      return readIncrement(reader);
    case "append":
      return readAppend(reader);
    case "streamChange":
      return { kind, name: reader.blob(), nowMs: reader.varint(), change: readStreamChange(reader) };
    case "streamUpkeep":
      return {
        kind,
        name: reader.blob(),
        nowMs: reader.varint(),
        version: reader.varint(),
        seq: reader.varint(),
      };
    case "expire":
      return { kind, keys: reader.list(() => reader.blob()) };
    case "undo":
      return readUndo(reader);
    case "revisionRaise":
      return { kind, revision: reader.varint(), compact: reader.byte() !== 0 };
    case "authChange":
      return { kind, change: readUsersChange(reader) };
    case "alarm":
      return { kind, raise: reader.byte() !== 0, ...readAlarm(reader) };
    case "leaseGrant": {
      const ttlMs = reader.varint();
      // The id that a client chose is optional, and is present if more bytes follow.
      if (reader.isAtEnd) return { kind, ttlMs };
      return { kind, ttlMs, chosen: { lease: reader.varint(), id: BigInt.asIntN(64, reader.wide()) } };
    }
    case "sessionOpen":
      return { kind, ttlMs: reader.varint() };
    case "leaseRevoke":
      return { kind, lease: reader.varint() };
    case "leaseKeepAlive":
      return { kind, leases: reader.list(() => reader.varint()) };
    case "compact":
      return { kind, revision: reader.varint() };
    case "catalogChange": {
      const expectedVersion = reader.varint();
      return { kind, expectedVersion, routes: reader.list(() => readRoute(reader)) };
    }
    case "settingsChange":
      return { kind, settings: readSettings(reader) };
    case "hashPart":
      return { kind, start: reader.blob() };
    case "calendar":
      return { kind, originMs: reader.varint() };
    case "quotaChange":
      return { kind, change: readQuotaChange(reader) };
    case "backupNote":
      return { kind, ...readBackupNote(reader) };
    case "historyLimit": {
      const stored = reader.varint();
      return { kind, keepMs: stored === 0 ? null : stored - 1 };
    }
    case "expiryResume":
    case "sessionKeepAlive":
    case "sessionClose":
    case "clock":
    case "hashCheck":
      return { kind };
  }
}
