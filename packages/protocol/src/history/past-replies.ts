// These replies are about history and undo (see model.ts). `hasFolded` means that keys of queues or locks were left
// out. A change with `last` is a "run", which stands for all changes of its key from `revision` to `last`.
import { ProtocolError } from "../errors.js";
import type {
  Author,
  CheckedChange,
  HistoryPage,
  Moment,
  RevisionSummary,
  UndoOutcome,
  UndoPage,
  UndoVerdict,
} from "../model.js";
import { Op } from "../op.js";
import type { WireReply } from "../op.js";
import { boolean, bytes, count, describe, list, text, tuple } from "../wire/values.js";

export type PastReply = { readonly requestId: number } & (
  | ({ readonly op: typeof Op.history } & HistoryPage)
  | ({ readonly op: typeof Op.revisionAt } & Moment)
  | ({ readonly op: typeof Op.undoCheck } & UndoPage)
  | ({ readonly op: typeof Op.undo } & UndoOutcome)
);

/** On the wire, each of these is its position in the list. */
const KINDS: readonly Author["kind"][] = ["client", "expiry", "leaseExpiry", "streamUpkeep", "hidden"];
const VERDICTS: readonly UndoVerdict[] = [
  "restore",
  "done",
  "changed",
  "expired",
  "lease",
  "stream",
  "compacted",
  "denied",
];

/**
 * Each key is sent once, because a long key may have changed in every revision. The summaries refer to the keys by
 * their positions in that list.
 */
export function historyReply(
  requestId: number,
  { floor, hasFolded, next, revision, revisions }: HistoryPage,
): WireReply {
  const keyPositions = new Map<Uint8Array, number>();
  const positionOf = (key: Uint8Array): number =>
    keyPositions.get(key) ?? keyPositions.set(key, keyPositions.size).size - 1;
  const summaries = revisions.map(({ author, ...summary }) => [
    summary.revision,
    summary.timeMs,
    summary.isTimeApproximate,
    author === null ? null : [KINDS.indexOf(author.kind), author.user, author.client, author.address],
    summary.puts,
    summary.deletes,
    summary.keys.map(positionOf),
  ]);
  const extra = hasFolded ? [true] : [];
  return [requestId, Op.history, revision, floor, next, [...keyPositions.keys()], summaries, ...extra];
}

export function revisionAtReply(requestId: number, { isTooEarly, nextMs, revision }: Moment): WireReply {
  return [requestId, Op.revisionAt, revision, isTooEarly, nextMs];
}

export function undoCheckReply(requestId: number, { changes, next, revision }: UndoPage): WireReply {
  const items = changes.map((change) => [
    change.key,
    change.revision,
    VERDICTS.indexOf(change.verdict),
    change.bytes,
    ...(change.last === undefined ? [] : [change.last]),
  ]);
  return [requestId, Op.undoCheck, revision, next, items];
}

export function undoReply(requestId: number, { revision, verdicts }: UndoOutcome): WireReply {
  return [requestId, Op.undo, revision, verdicts.map((verdict) => VERDICTS.indexOf(verdict))];
}

/** @throws {ProtocolError} */
export function pastReplyFromWire(
  requestId: number,
  op: PastReply["op"],
  fields: readonly unknown[],
): PastReply {
  const revision = count(fields[2], "the revision");
  switch (op) {
    case Op.history: {
      const hasFolded = fields[7] === true;
      const [, , , floor, next, keys, summaries] = tuple(fields, hasFolded ? 8 : 7, "a page of history");
      const revisions = list(summaries, "the revisions").map((summary) =>
        toSummary(summary, list(keys, "the keys")),
      );
      return {
        requestId,
        op,
        revision,
        floor: count(floor, "the floor"),
        revisions,
        ...(hasFolded && { hasFolded }),
        next: orNull(next, bytes),
      };
    }
    case Op.revisionAt: {
      const [, , , isTooEarly, nextMs] = tuple(fields, 5, "a moment");
      const moment = {
        isTooEarly: boolean(isTooEarly, "whether it is too early"),
        nextMs: orNull(nextMs, count),
      };
      return { requestId, op, revision, ...moment };
    }
    case Op.undoCheck: {
      const [, , , next, items] = tuple(fields, 5, "the check of an undo");
      const changes = list(items, "the changes").map(toChange);
      return { requestId, op, revision, changes, next: orNull(next, bytes) };
    }
    case Op.undo: {
      const verdicts = list(tuple(fields, 4, "the reply to an undo")[3], "the verdicts");
      return { requestId, op, revision, verdicts: verdicts.map((verdict) => oneOf(VERDICTS, verdict)) };
    }
  }
}

function toSummary(value: unknown, keys: readonly unknown[]): RevisionSummary {
  const [revision, timeMs, isApproximate, author, puts, deletes, keyPositions] = tuple(
    value,
    7,
    "a revision",
  );
  return {
    revision: count(revision, "a revision"),
    timeMs: orNull(timeMs, count),
    isTimeApproximate: boolean(isApproximate, "whether the time is approximate"),
    author: orNull(author, toAuthor),
    puts: count(puts, "the number of puts"),
    deletes: count(deletes, "the number of deletions"),
    keys: list(keyPositions, "a revision's keys").map((position) => bytes(oneOf(keys, position), "a key")),
  };
}

function toAuthor(value: unknown): Author {
  const [kind, user, client, address] = tuple(value, 4, "an author");
  return {
    kind: oneOf(KINDS, kind),
    user: orNull(user, text),
    client: orNull(client, text),
    address: orNull(address, text),
  };
}

function toChange(value: unknown): CheckedChange {
  const isRun = list(value, "a change").length === 5;
  const [key, revision, verdict, size, last] = tuple(value, isRun ? 5 : 4, "a change");
  return {
    key: bytes(key, "a key"),
    revision: count(revision, "a revision"),
    verdict: oneOf(VERDICTS, verdict),
    bytes: count(size, "a value's size"),
    ...(isRun && { last: count(last, "a key's last revision") }),
  };
}

function orNull<Value>(value: unknown, read: (value: unknown, name: string) => Value): Value | null {
  return value === null ? null : read(value, "a field of a reply about history");
}

function oneOf<Item>(items: readonly Item[], position: unknown): Item {
  const item = items[count(position, "a position in a list")];
  if (item !== undefined) return item;
  throw new ProtocolError(`a position in a list of ${items.length} is ${describe(position)}`);
}
