import type { GroupId, LogIndex, Term } from "raft-ts";
import { pack } from "../wire/frame-writer.js";
import type { PackedFrame } from "../wire/frame-writer.js";
import { count, tuple } from "../wire/values.js";

/**
 * A member asks the others how far they have applied the log. If none is ahead of its own store, it can answer a
 * linearizable read before it has applied the read index, because no client can know of the entries in between (R29).
 * Each response echoes the request's `round`.
 */
export type SurveyMessage = SurveyRequest | SurveyResponse;

export interface SurveyRequest {
  readonly kind: "surveyRequest";
  readonly group: GroupId;
  readonly round: number;
}

export interface SurveyResponse {
  readonly kind: "surveyResponse";
  readonly group: GroupId;
  readonly round: number;
  readonly term: Term;
  /** The member has never applied an entry above this index, and has no configuration entry above it. */
  readonly index: LogIndex;
}

/** These codes must differ from those of the other messages on the snapshot connection (see snapshot.ts). */
const REQUEST_CODE = 7;
const RESPONSE_CODE = 8;

/** The wire forms are `[group, 7, round]` and `[group, 8, round, term, index]`. */
export function encodeSurveyMessage(message: SurveyMessage): PackedFrame {
  const { group, round } = message;
  return message.kind === "surveyRequest"
    ? pack([group, REQUEST_CODE, round])
    : pack([group, RESPONSE_CODE, round, message.term, message.index]);
}

/** Returns null if the code belongs to another message. @throws {ProtocolError} if the message is malformed (C6). */
export function surveyFrom(fields: readonly unknown[]): SurveyMessage | null {
  if (fields[1] !== REQUEST_CODE && fields[1] !== RESPONSE_CODE) return null;
  const isRequest = fields[1] === REQUEST_CODE;
  const [groupField, , roundField, term, index] = tuple(fields, isRequest ? 3 : 5, "a message of a survey");
  const group = count(groupField, "the group") as GroupId;
  const round = count(roundField, "the round");
  if (isRequest) return { kind: "surveyRequest", group, round };
  return {
    kind: "surveyResponse",
    group,
    round,
    term: count(term, "the term") as Term,
    index: count(index, "the index") as LogIndex,
  };
}
