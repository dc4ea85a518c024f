import type { GroupId, LogIndex, ServerId, Term } from "raft-ts";
import { FrameReader } from "../wire/frame-reader.js";
import type { PeerFrame, PeerMessage } from "./messages.js";

/** Codes of messages, see LAYOUTS. */
export const APPEND_REQUEST = 5;
export const APPEND_RESPONSE = 6;
export const COMMIT_NOTICE = 9;

interface Ends {
  readonly from: ServerId;
  readonly to: ServerId;
}

/**
 * What members say to each other for each batch: appends, their answers, notices of what is committed. Null: the general decoder decides, which takes five times
 * as long, and would make the same of what is read here.
 */
export function usualPeerFrame(bytes: Buffer, ends: Ends): PeerFrame | null {
  const reader = new FrameReader(bytes);
  if (reader.array() !== 2) return null;
  const group = reader.count() as GroupId;
  const length = reader.array();
  const messages: PeerMessage[] = [];
  while (messages.length < length) {
    const message = usualMessage(reader, ends);
    if (message === null) return null;
    messages.push(message);
  }
  return reader.isWhole ? { group, messages } : null;
}

function usualMessage(reader: FrameReader, { from, to }: Ends): PeerMessage | null {
  const fields = reader.array();
  const code = reader.count();
  const term = reader.count() as Term;
  if (code === APPEND_REQUEST && fields === 6) {
    const prevLogIndex = reader.count() as LogIndex;
    const prevLogTerm = reader.count() as Term;
    const commitIndex = reader.count() as LogIndex;
    const entries = reader.bytes(Infinity);
    if (entries === null) return null;
    return { kind: "appendRequest", from, to, term, prevLogIndex, prevLogTerm, commitIndex, entries };
  }
  if (code === APPEND_RESPONSE && fields === 7) {
    const success = reader.boolean();
    const prevLogIndex = reader.count() as LogIndex;
    const matchIndex = reader.count() as LogIndex;
    const hintIndex = reader.count() as LogIndex;
    const hintTerm = reader.count() as Term;
    const places = { prevLogIndex, matchIndex, hintIndex, hintTerm };
    return { kind: "appendResponse", from, to, term, success, ...places };
  }
  if (code !== COMMIT_NOTICE || fields !== 3) return null;
  return { kind: "commitNotice", from, to, term, commitIndex: reader.count() as LogIndex };
}
