import { ProtocolError } from "../errors.js";
import { list } from "../reply/key-value.js";
import { unpackArray } from "../wire/frame-reader.js";
import { pack } from "../wire/frame-writer.js";
import type { PackedFrame } from "../wire/frame-writer.js";
import { count, describe, packedBytesMax, tuple } from "../wire/values.js";

const CALLS = 1;
const ANSWERS = 2;

/** What a member passes to the leader in one turn, over the lane `forward`. */
export interface ForwardCalls {
  /** Whether a client that stays within its share has asked, so that heavy ones at the leader give way (C5). */
  readonly hasLightClients: boolean;
  /** The member's session, 0 for none, and the number below which it waits for no write of it any more (F3). */
  readonly session: number;
  readonly answeredBelow: number;
  /** For each write, as varints: its id, its number in the session or 0, the milliseconds left, and the length of the command that follows. */
  readonly writes: Buffer;
  /** Frames of the client protocol, with requests about leases and members. */
  readonly requests: readonly Buffer[];
  /** The number of the user behind each of these frames; 0 for none. */
  readonly users: readonly number[];
}

/** What the leader answers in one turn. */
export interface ForwardAnswers {
  /** As in `ForwardCalls`, of all clients that the leader knows of. */
  readonly hasLightClients: boolean;
  /** For each write that was applied: its id and its index as varints, and the state machine's result. */
  readonly results: Buffer;
  /** Frames of the client protocol, with replies to requests and refusals of writes. */
  readonly replies: readonly Buffer[];
}

export function encodeForwardCalls(calls: ForwardCalls): PackedFrame {
  const { answeredBelow, hasLightClients, requests, session, users, writes } = calls;
  const fields = [CALLS, hasLightClients, session, answeredBelow, writes, requests, users];
  return pack(fields, packedBytesMax(fields));
}

/** @throws {ProtocolError} it is no such frame (C6). */
export function decodeForwardCalls(bytes: Buffer): ForwardCalls {
  const fields = fieldsOf(bytes, CALLS, 7);
  return {
    hasLightClients: fields[1] === true,
    session: count(fields[2], "the session"),
    answeredBelow: count(fields[3], "the number below which all is answered"),
    writes: bytesOf(fields[4], "the writes"),
    requests: framesOf(fields[5], "the requests"),
    users: list(fields[6], "the users").map((user) => count(user, "a user")),
  };
}

export function encodeForwardAnswers({ hasLightClients, replies, results }: ForwardAnswers): PackedFrame {
  const fields = [ANSWERS, hasLightClients, results, replies];
  return pack(fields, packedBytesMax(fields));
}

/** @throws {ProtocolError} it is no such frame (C6). */
export function decodeForwardAnswers(bytes: Buffer): ForwardAnswers {
  const fields = fieldsOf(bytes, ANSWERS, 4);
  return {
    hasLightClients: fields[1] === true,
    results: bytesOf(fields[2], "the results"),
    replies: framesOf(fields[3], "the replies"),
  };
}

function fieldsOf(bytes: Buffer, kind: number, length: number): readonly unknown[] {
  const fields = tuple(unpackArray(bytes), length, "a frame of the lane forward");
  if (fields[0] === kind) return fields;
  throw new ProtocolError(
    `a frame of the lane forward begins with ${describe(fields[0])}: ${kind} is wanted`,
  );
}

function bytesOf(value: unknown, name: string): Buffer {
  if (Buffer.isBuffer(value)) return value;
  throw new ProtocolError(`${name} are ${describe(value)}: bytes are wanted`);
}

function framesOf(value: unknown, name: string): Buffer[] {
  if (Array.isArray(value)) return (value as readonly unknown[]).map((frame) => bytesOf(frame, name));
  throw new ProtocolError(`${name} are ${describe(value)}: an array is wanted`);
}
