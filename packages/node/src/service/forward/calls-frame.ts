import { ByteWriter, encodeInto } from "@raftkv/fsm";
import { encodeForwardCalls, encodeRequests } from "@raftkv/protocol";
import type { ForwardCalls, PackedFrame } from "@raftkv/protocol";
import { RequestCall, WriteCall, forwardedEnvelope } from "./call.js";
import type { Call } from "./call.js";

/** Four varints stand in front of each command. */
const HEAD_BYTES_MAX = 4 * 8;

/** Encodes calls that have their ids. The numbers of the writes among them are of the session in `head`. */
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
    encodeInto(call.command, forwardedEnvelope(call.user), 0, writes, writer.at);
    writer.at += call.commandBytes;
  }
  // Node.js 20 makes new hidden classes for each literal that adds to a spread, which took a twentieth of a follower's time.
  const { answeredBelow, hasLightClients, session } = head;
  const written = writes.subarray(0, writer.at);
  return encodeForwardCalls({ hasLightClients, session, answeredBelow, writes: written, requests, users });
}

/** The request as a frame of the client protocol, under the id of this copy and with the time that it has left. */
export function requestFrame(call: RequestCall, nowMs: number): PackedFrame {
  const [, op, , ...fields] = call.request;
  return encodeRequests([[call.id, op, leftMs(call, nowMs), ...fields]]);
}

function leftMs({ expiresAtMs }: Call, nowMs: number): number {
  return Math.max(1, Math.ceil(expiresAtMs - nowMs));
}
