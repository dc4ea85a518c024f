import { ProtocolError } from "../errors.js";
import { unpackArray } from "../wire/frame-reader.js";
import { pack } from "../wire/frame-writer.js";
import type { PackedFrame } from "../wire/frame-writer.js";
import { bytes as wireBytes, count, describe, list, tuple } from "../wire/values.js";

const CALLS = 1;
const ANSWERS = 2;

/** The calls that a member forwards to the leader in one event-loop turn. */
export interface ForwardCalls {
  /**
   * Whether an active client uses less than its fair share of the cluster. If so, the leader throttles the busier
   * clients (C5).
   */
  readonly hasLightClients: boolean;
  /** The member's session, or 0. The session's writes numbered below `answeredBelow` have all been answered (F3). */
  readonly session: number;
  readonly answeredBelow: number;
  /** Each write is four varints (id, session sequence number or 0, ms left, command length) and the command. */
  readonly writes: Buffer;
  /** Client-protocol frames with lease and membership requests. */
  readonly requests: readonly Buffer[];
  /** The user id for each frame in `requests`, or 0. */
  readonly users: readonly number[];
}

/** The leader's answers from one event-loop turn: `results` for applied writes, and `replies` for all other calls. */
export interface ForwardAnswers {
  /** As in `ForwardCalls`, but for all clients that the leader knows of. */
  readonly hasLightClients: boolean;
  /** Each applied write has its id and log index as varints, followed by the state machine's result. */
  readonly results: Buffer;
  /** Client-protocol frames with the replies to `requests` and the errors of rejected writes. */
  readonly replies: readonly Buffer[];
}

export function encodeForwardCalls(calls: ForwardCalls): PackedFrame {
  const { answeredBelow, hasLightClients, requests, session, users, writes } = calls;
  const fields = [CALLS, hasLightClients, session, answeredBelow, writes, requests, users];
  return pack(fields);
}

/** @throws {ProtocolError} if the frame is malformed (C6). */
export function decodeForwardCalls(bytes: Buffer): ForwardCalls {
  const fields = fieldsOf(bytes, CALLS, 7);
  return {
    hasLightClients: fields[1] === true,
    session: count(fields[2], "the session"),
    answeredBelow: count(fields[3], "the number below which all is answered"),
    writes: wireBytes(fields[4], "the writes"),
    requests: framesOf(fields[5], "the requests"),
    users: list(fields[6], "the users").map((user) => count(user, "a user")),
  };
}

export function encodeForwardAnswers({ hasLightClients, replies, results }: ForwardAnswers): PackedFrame {
  const fields = [ANSWERS, hasLightClients, results, replies];
  return pack(fields);
}

/** @throws {ProtocolError} if the frame is malformed (C6). */
export function decodeForwardAnswers(bytes: Buffer): ForwardAnswers {
  const fields = fieldsOf(bytes, ANSWERS, 4);
  return {
    hasLightClients: fields[1] === true,
    results: wireBytes(fields[2], "the results"),
    replies: framesOf(fields[3], "the replies"),
  };
}

function fieldsOf(bytes: Buffer, kind: number, length: number): readonly unknown[] {
  const fields = tuple(unpackArray(bytes), length, "a frame of the lane forward");
  if (fields[0] === kind) return fields;
  throw new ProtocolError(
    `a frame of the lane forward begins with ${describe(fields[0])}: ${kind} is expected`,
  );
}

function framesOf(value: unknown, name: string): Buffer[] {
  return list(value, name).map((frame) => wireBytes(frame, name));
}
