// These functions build real values for the tests of one class, so that a test names only the fields that matter.
import {
  DEFAULT_LIMITS,
  ERRORS,
  Op,
  decodeNodeFrame,
  encodeReplies,
  errorReply,
  putRequest,
} from "@raftkv/protocol";
import type { ErrorReply, Reply, ReplyFacts, WireRefusal, WireReply } from "@raftkv/protocol";
import { expect } from "chai";
import type { Call } from "../../dist/calls/call.js";
import { toSettings } from "../../dist/options/options.js";
import type { Settings } from "../../dist/options/options.js";
import { PendingRequest, isRefusal } from "../../dist/requests/pending-request.js";
import type { Requester, TopologyListener } from "../../dist/transport/connection.js";
import type { WatchQuery } from "../../dist/watch/watch-feed.js";

/** This listener of a connection ignores all that it is told. */
export const DEAF: Requester & TopologyListener = {
  logIn: null,
  ticket: () => null,
  replied() {},
  watched() {},
  watchEnded() {},
  drained() {},
  opened() {},
  leaderChanged() {},
  membersChanged() {},
  idle() {},
  mayRest: () => false,
  down() {},
};

export const WATCH_OF_ALL: WatchQuery = {
  range: { start: Buffer.of(), end: null },
  wantPrevious: false,
  noPut: false,
  noDelete: false,
};

export function settingsWith(more: Partial<Settings> = {}): Settings {
  return { ...toSettings({ endpoints: ["127.0.0.1:1"] }), ...more };
}

/** Returns a call that counts as a read, and takes any reply. */
export function callWith(more: Partial<Call> = {}): Call {
  return {
    op: Op.put,
    route: "write",
    isWrite: false,
    isIdempotent: false,
    fault: () => null,
    toWire: (id) => putRequest(id, 0, Buffer.from("k"), Buffer.of()),
    resultOf: () => "done",
    ...more,
  };
}

/** Returns a request that never times out. */
export function requestWith(call: Partial<Call> = {}, state: Partial<PendingRequest> = {}): PendingRequest {
  const ignore = (): void => {};
  return Object.assign(new PendingRequest(callWith(call), 1_000, ignore, ignore), { dueAt: Infinity }, state);
}

/** Returns a reply as the client finds it after a node has sent it. */
export function received(wire: WireReply): Reply {
  const frame = decodeNodeFrame(Buffer.from(encodeReplies([wire], DEFAULT_LIMITS.frameBytes)[0]!));
  return frame.kind === "replies" ? frame.replies[0]! : expect.fail("the frame has no replies");
}

export function refusalWith(code: WireRefusal["code"], facts: ReplyFacts = {}): ErrorReply {
  const reply = received(errorReply(1, { code, message: "no", retryable: ERRORS[code].retryable }, facts));
  return isRefusal(reply) ? { ...reply, ...facts } : expect.fail("the reply is no refusal");
}
