import type { GroupId } from "raft-ts";
import { pack } from "../wire/frame-writer.js";
import type { PackedFrame } from "../wire/frame-writer.js";
import { count, text, tuple } from "../wire/values.js";

/** A member asks another for its status and its last `seconds` of activity. The response echoes `poll`. */
export type VitalsMessage = { readonly group: GroupId; readonly poll: number } & (
  | { readonly kind: "vitalsRequest"; readonly seconds: number }
  /** Asks for the load of the member's clients, which comes in a `vitalsResponse`. */
  | { readonly kind: "clientsRequest" }
  /** Asks who holds what. */
  | { readonly kind: "holdersRequest" }
  | { readonly kind: "vitalsResponse"; readonly json: string }
);

/** These codes must differ from those of the other messages on the snapshot connection (see snapshot.ts). */
const REQUEST_CODE = 11;
const RESPONSE_CODE = 12;
const CLIENTS_CODE = 13;

/** The wire forms are `[group, 11, poll, seconds]`, `[group, 12, poll, json]` and `[group, 13, poll, 0 or 1]`. */
export function encodeVitalsMessage(message: VitalsMessage): PackedFrame {
  const { group, poll } = message;
  if (message.kind === "clientsRequest") return pack([group, CLIENTS_CODE, poll, 0]);
  if (message.kind === "holdersRequest") return pack([group, CLIENTS_CODE, poll, 1]);
  return message.kind === "vitalsRequest"
    ? pack([group, REQUEST_CODE, poll, message.seconds])
    : pack([group, RESPONSE_CODE, poll, message.json]);
}

/** Returns null if the code belongs to another message. @throws {ProtocolError} if the message is malformed (C6). */
export function vitalsFrom(fields: readonly unknown[]): VitalsMessage | null {
  if (fields[1] !== REQUEST_CODE && fields[1] !== RESPONSE_CODE && fields[1] !== CLIENTS_CODE) return null;
  const [group, code, poll, last] = tuple(fields, 4, "a message about vitals");
  const head = { group: count(group, "the group") as GroupId, poll: count(poll, "the poll") };
  if (code === CLIENTS_CODE) return { kind: last === 1 ? "holdersRequest" : "clientsRequest", ...head };
  return code === REQUEST_CODE
    ? { kind: "vitalsRequest", ...head, seconds: count(last, "the seconds") }
    : { kind: "vitalsResponse", ...head, json: text(last, "the vitals") };
}
