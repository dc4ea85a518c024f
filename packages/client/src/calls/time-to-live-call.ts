import { Op, keyTimeToLiveRequest } from "@raftkv/protocol";
import { bytesFault } from "./call.js";
import type { Call } from "./call.js";

/** This read takes the "write" route to the leader, because only the leader has the clock by which keys expire. */
export function timeToLiveCall(key: Uint8Array): Call {
  return {
    op: Op.keyTimeToLive,
    route: "write",
    isWrite: false,
    isIdempotent: false,
    isOfVersion4: true,
    fault: (limits) => bytesFault(key, null, limits),
    toWire: (id, deadlineMs) => keyTimeToLiveRequest(id, deadlineMs, key),
    resultOf(reply) {
      if (reply.op !== Op.keyTimeToLive) return undefined;
      return reply.exists ? { remainingMs: reply.remainingMs } : null;
    },
  };
}
