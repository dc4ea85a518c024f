import { ByteWriter, encodeInto } from "@raftkv/fsm";
import { encodeRequests } from "@raftkv/protocol";
import { encodeForwardCalls } from "@raftkv/protocol/peer";
import type { PackedFrame } from "@raftkv/protocol";
import type { ForwardCalls } from "@raftkv/protocol/peer";
import { RequestCall, WriteCall, forwardedEnvelope } from "./call.js";
import type { Call } from "./call.js";

/** Each command is preceded by four varints: the call's id, its sequence number, its time left and its size. */
const HEAD_BYTES_MAX = 4 * 8;

/**
 * Encodes the frame in which a member forwards calls to the leader. The calls must have been assigned ids. The writes'
 * sequence numbers belong to the session in `head`.
 */
export function callsFrame(
  calls: readonly Call[],
  head: Omit<ForwardCalls, "writes" | "requests" | "users">,
  nowMs: number,
): PackedFrame {
  let bytes = 0;
  for (const call of calls) if (call instanceof WriteCall) bytes += HEAD_BYTES_MAX + call.commandBytes;
  const writes = Buffer.allocUnsafe(bytes);
  const writer = new ByteWriter(writes, 0);
  const requests: Buffer[] = [];
  const users: number[] = [];
  for (const call of calls) {
    if (call instanceof RequestCall) {
      requests.push(requestFrame(call, nowMs));
      users.push(call.user);
      continue;
    }
    writer.varint(call.id);
    writer.varint(call.number);
    writer.varint(leftMs(call, nowMs));
    writer.varint(call.commandBytes);
    encodeInto(call.command, forwardedEnvelope(call), 0, writes, writer.at);
    writer.at += call.commandBytes;
  }
  // The fields are listed because in Node.js 20, `...head` would create a hidden class on every call. That cost 5% of a
  // follower's CPU time.
  const { answeredBelow, hasLightClients, session } = head;
  const written = writes.subarray(0, writer.at);
  return encodeForwardCalls({ hasLightClients, session, answeredBelow, writes: written, requests, users });
}

/** Encodes the request as a native frame. Each attempt to send it has a new id, and the time that is left. */
export function requestFrame(call: RequestCall, nowMs: number): PackedFrame {
  const [, op, , ...fields] = call.request;
  return encodeRequests([[call.id, op, leftMs(call, nowMs), ...fields]]);
}

function leftMs({ expiresAtMs }: Call, nowMs: number): number {
  return Math.max(1, Math.ceil(expiresAtMs - nowMs));
}
