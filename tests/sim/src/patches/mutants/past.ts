// Bugs in stamps, history and undo.
import { mutant } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

export const PAST_MUTANTS: readonly Mutant[] = [
  mutant("F13", "a forwarded write names another client", "node/src/service/forward/calls-frame.ts", [
    "encodeInto(call.command, forwardedEnvelope(call),",
    "encodeInto(call.command, forwardedEnvelope({ user: call.user, client: typeof call.client === 'number' && call.client > 4 ? call.client - 1 : call.client }),",
  ]),
  mutant("F14", "an undo reverses a later change", "fsm/src/history/undo.ts", [
    '  if (newest.modRevision !== expectedRevision && !hasExpired) return withoutWrite("changed");\n',
    "",
  ]),
  mutant("F14", "the client writes the rest of an undo that has a conflict", "client/src/history/undo.ts", [
    "if (!mode.isPartial && hasConflict(query, skipped)) break;",
    "",
  ]),
  mutant("F14", "an undelete ignores its end", "client/src/history/past.ts", [
    "toRevision: untilMoment?.revision ?? 0",
    "toRevision: 0",
  ]),
  mutant("F15", "the client reverts the keys of a queue", "client/src/history/undo.ts", [
    "else if (isOfQueue)",
    "else if (verdict !== 'restore' && isOfQueue)",
  ]),
  mutant("F16", "a stamp comes from the replica's clock", "fsm/src/history/stamps.ts", [
    "Math.max(state.logTimeMs, stampMs)",
    "Math.max(state.logTimeMs, stampMs) + (Date.now() % 2)",
  ]),
  mutant("F16", "a member's snapshot has no stamps", "node/src/group/replica/replica.ts", [
    "withStamps = true",
    "withStamps = false",
  ]),
  mutant("F17", "a revert overwrites a later change", "fsm/src/history/selection.ts", [
    "walk.isOverwritten = true;",
    "walk.isOverwritten = false;",
  ]),
  mutant("F17", "a revert takes back a good write between two bad ones", "fsm/src/history/selection.ts", [
    "walk.isBeforeRun = true;",
    "walk.isBeforeRun = false;",
  ]),
  mutant("F17", "an expiry ends a run", "fsm/src/history/selection.ts", [
    "isOfExpiry(past.stampOf(change))",
    "isOfExpiry(null)",
  ]),
  mutant("F17", "the writes of an undo are not marked", "fsm/src/history/stamps.ts", [
    "stamp.client >= BY_UNDO",
    "stamp.client < 0",
  ]),
  mutant("F17", "an undo steps over any other undo", "fsm/src/history/selection.ts", [
    "if (change.modRevision === revision) return",
    "if (change.modRevision >= revision) return",
  ]),
  mutant("F17", "a revert does not name a key in which a change remains", "fsm/src/history/selection.ts", [
    "{ ...runOf(walk), remaining: revision }",
    "runOf(walk)",
  ]),
  mutant("F17", "a revert selects the undos that it should keep", "fsm/src/history/past-reads.ts", [
    "query.runs?.keepsUndos !== true",
    "query.runs?.keepsUndos !== false",
  ]),
  mutant("A10", "a user sees the names of others", "fsm/src/history/stamps.ts", [
    "if (!maySee && viewer.isOwner !== true)",
    "if (!maySee && user === 0)",
  ]),
];
