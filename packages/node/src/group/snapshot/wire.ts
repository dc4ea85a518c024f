// Translates between the messages of snapshot transfers and their form on the wire.
//
// The wire has only five kinds of message, because earlier releases close the connection on a new code or field. The
// notices came later, so each travels as one of those five with the id 0, which no stream has.
import type { SnapshotBody } from "@raftkv/protocol/peer";
import { STORE_FORMAT } from "@raftkv/store";
import { logIndex, term as toTerm } from "raft-ts";
import type { LogIndex, ServerId, Term } from "raft-ts";

/** A transfer that replaces a damaged store carries this term in place of a real one (R26). */
export const HEALING_TERM = toTerm(0);
/** A `fetch` with this id asks the sender to open a stream. Its `next` is `TAKES_FILES` or `TAKES_RECORDS`. */
export const NO_STREAM = 0;
export const TAKES_RECORDS = 0;
/** The 256 says that the receiver verifies files before it installs them, which senders require (S22). */
export const TAKES_FILES = 256 + STORE_FORMAT;

/** A `fetch`, `begin`, `chunk`, `ack` or `done` of the stream whose id is `transfer`. */
type StreamMessage = { readonly term: Term; readonly transfer: number } & SnapshotBody;

type Notice =
  /** The sender estimates the snapshot's size, so that the receiver can show progress. */
  | { readonly kind: "size"; readonly bytes: number }
  /** The receiver asks every member to keep the entries that follow its snapshot (R35). */
  | { readonly kind: "keepLog"; readonly afterIndex: LogIndex }
  /** A member with a damaged store asks for a snapshot (R26). */
  | { readonly kind: "healRequest"; readonly leastIndex: LogIndex }
  /** The member that was asked has no such snapshot, or has stopped sending it. */
  | { readonly kind: "declined" }
  /** The receiver has installed an earlier leader's snapshot, and no longer needs this leader's (R23). */
  | { readonly kind: "installedOther" };

export type TransferMessage = StreamMessage | ({ readonly term: Term } & Notice);
export type SendMessage = (to: ServerId, message: TransferMessage) => void;

export function toWire(message: TransferMessage): StreamMessage {
  if ("transfer" in message) return message;
  const head = { term: message.term, transfer: NO_STREAM };
  switch (message.kind) {
    case "keepLog":
      return { ...head, kind: "ack", next: message.afterIndex };
    case "size":
      return { ...head, kind: "chunk", number: message.bytes, bytes: Buffer.alloc(0) };
    case "healRequest":
      return { ...head, kind: "fetch", next: message.leastIndex };
    case "declined":
    case "installedOther":
      return { ...head, kind: "done" };
  }
}

export function fromWire(message: StreamMessage): TransferMessage {
  if (message.transfer !== NO_STREAM) return message;
  const { term } = message;
  switch (message.kind) {
    case "ack":
      return { term, kind: "keepLog", afterIndex: logIndex(message.next) };
    case "chunk":
      return { term, kind: "size", bytes: message.number };
    case "fetch":
      if (term !== HEALING_TERM) return message;
      return { term, kind: "healRequest", leastIndex: logIndex(message.next) };
    case "done":
      return { term, kind: term === HEALING_TERM ? "declined" : "installedOther" };
    case "begin":
      return message;
  }
}
