import type { GroupId, LogBase, Term } from "raft-ts";
import { ProtocolError } from "../errors.js";
import { pack } from "../wire/frame-writer.js";
import type { PackedFrame } from "../wire/frame-writer.js";
import { unpackArray } from "../wire/frame-reader.js";
import { bytes as wireBytes, count, describe, tuple } from "../wire/values.js";
import { baseFromWire, baseToWire } from "./base.js";
import { clockFrom } from "./clock.js";
import type { ClockMessage } from "./clock.js";
import { STATE_HASH_CODE, stateHashFrom } from "./state-hash.js";
import type { StateHashMessage } from "./state-hash.js";
import { surveyFrom } from "./survey.js";
import type { SurveyMessage } from "./survey.js";
import { vitalsFrom } from "./vitals.js";
import type { VitalsMessage } from "./vitals.js";

/**
 * The messages of a snapshot transfer, which has its own connection (C5). Each carries the term in which the stream
 * began (R23) and a transfer id. The leader assigns the id, and the follower sends 0 until it has learned the id.
 * - `fetch`: the follower requests the chunks from `next` on. An unknown id starts a new transfer.
 * - `begin`: the leader has opened a snapshot, which covers the log up to `base`.
 * - `chunk`: one numbered chunk of the snapshot.
 * - `ack`: the follower has received all chunks before `next`.
 * - `done`: the follower has installed the snapshot.
 *
 * Earlier releases close the connection on an unknown code, so later notices reuse these kinds with the id 0:
 * - `ack` asks a member to keep the log after the index `next`, for use after the snapshot (R35).
 * - `chunk` has no bytes, and its `number` is the sender's estimate of the snapshot's size.
 * - `done` from the follower says that the installed snapshot came from an earlier leader.
 *
 * In a follower's first `fetch`, `next` says which files it takes in place of records, or is 0 (S22).
 *
 * A member with a damaged store may fetch from any other member, using term 0 (R26). In its first `fetch`, the id is 0
 * and `next` is not a chunk number but the lowest log index that the snapshot must cover. The other member can decline
 * by sending `done` with id 0.
 */
export type SnapshotMessage = {
  readonly group: GroupId;
  readonly term: Term;
  readonly transfer: number;
} & SnapshotBody;

export type SnapshotBody =
  | { readonly kind: "fetch"; readonly next: number }
  | { readonly kind: "begin"; readonly base: LogBase }
  | { readonly kind: "chunk"; readonly number: number; readonly bytes: Buffer }
  | { readonly kind: "ack"; readonly next: number }
  | { readonly kind: "done" };

/** Any message on the snapshot lane. */
export type DataMessage = SnapshotMessage | StateHashMessage | SurveyMessage | ClockMessage | VitalsMessage;

const CODES = { fetch: 1, begin: 2, chunk: 3, ack: 4, done: 5 } as const;

/** The wire form is `[group, code, term, transfer, field…]`. */
export function encodeSnapshotMessage(message: SnapshotMessage): PackedFrame {
  return pack([message.group, CODES[message.kind], message.term, message.transfer, ...fieldsOf(message)]);
}

function fieldsOf(message: SnapshotMessage): readonly unknown[] {
  switch (message.kind) {
    case "fetch":
    case "ack":
      return [message.next];
    case "begin":
      return [baseToWire(message.base)];
    case "chunk":
      return [message.number, message.bytes];
    case "done":
      return [];
  }
}

/** The bytes of a chunk are a view into `bytes` (J). @throws {ProtocolError} if the message is malformed (C6). */
export function decodeDataMessage(bytes: Buffer): DataMessage {
  const fields = unpackArray(bytes);
  if (fields[1] === STATE_HASH_CODE) return stateHashFrom(fields);
  return surveyFrom(fields) ?? clockFrom(fields) ?? vitalsFrom(fields) ?? snapshotFrom(fields);
}

function snapshotFrom(fields: readonly unknown[]): SnapshotMessage {
  if (fields.length < 4) throw new ProtocolError(`${describe(fields)} is no message about a snapshot`);
  return {
    group: count(fields[0], "the group") as GroupId,
    term: count(fields[2], "the term") as Term,
    transfer: count(fields[3], "the transfer"),
    ...bodyFrom(fields[1], fields.slice(4)),
  };
}

function bodyFrom(code: unknown, fields: readonly unknown[]): SnapshotBody {
  switch (code) {
    case CODES.fetch:
      return { kind: "fetch", next: count(tuple(fields, 1, "a fetch")[0], "the next chunk") };
    case CODES.begin:
      return { kind: "begin", base: baseFromWire(tuple(fields, 1, "a begin")[0]) };
    case CODES.chunk: {
      const [number, chunk] = tuple(fields, 2, "a chunk");
      return {
        kind: "chunk",
        number: count(number, "the chunk's number"),
        bytes: wireBytes(chunk, "a chunk"),
      };
    }
    case CODES.ack:
      return { kind: "ack", next: count(tuple(fields, 1, "an ack")[0], "the next chunk") };
    case CODES.done:
      return { kind: "done" };
    default:
      throw new ProtocolError(`a message about a snapshot has the code ${describe(code)}, which is none`);
  }
}
