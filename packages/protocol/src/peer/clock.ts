import type { GroupId } from "raft-ts";
import { pack } from "../wire/frame-writer.js";
import type { PackedFrame } from "../wire/frame-writer.js";
import { count, tuple } from "../wire/values.js";

/** The leader's poll of the members' wall clocks (F11). The response echoes `sentMs`, the leader's monotonic time. */
export type ClockMessage = { readonly group: GroupId; readonly sentMs: number } & (
  | { readonly kind: "clockRequest" }
  | { readonly kind: "clockResponse"; readonly wallMs: number }
);

/** These codes must differ from those of the other messages on the snapshot connection (see snapshot.ts). */
const REQUEST_CODE = 9;
const RESPONSE_CODE = 10;

/** The wire forms are `[group, 9, sentMs]` and `[group, 10, sentMs, wallMs]`. */
export function encodeClockMessage(message: ClockMessage): PackedFrame {
  const { group, sentMs } = message;
  return message.kind === "clockRequest"
    ? pack([group, REQUEST_CODE, sentMs])
    : pack([group, RESPONSE_CODE, sentMs, message.wallMs]);
}

/** Returns null if the code belongs to another message. @throws {ProtocolError} if the message is malformed (C6). */
export function clockFrom(fields: readonly unknown[]): ClockMessage | null {
  if (fields[1] !== REQUEST_CODE && fields[1] !== RESPONSE_CODE) return null;
  const isRequest = fields[1] === REQUEST_CODE;
  const [groupField, , sentField, wallField] = tuple(fields, isRequest ? 3 : 4, "a message about a clock");
  const head = {
    group: count(groupField, "the group") as GroupId,
    sentMs: count(sentField, "the time sent"),
  };
  return isRequest
    ? { kind: "clockRequest", ...head }
    : { kind: "clockResponse", ...head, wallMs: count(wallField, "the wall clock") };
}
