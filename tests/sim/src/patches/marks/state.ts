import type { Mark } from "./mark.js";

type Row = readonly [name: string, before: string, when?: string];

function marksIn(file: string, ...rows: Row[]): Mark[] {
  return rows.map(([name, before, when = "true"]) => ({ name, file, before, when }));
}

export const STATE_MARKS: readonly Mark[] = [
  ...marksIn(
    "fsm/src/state/items-sample.ts",
    ["a stream changes during a checkpoint", "if (!this.#encodedEarly.has(item.serial))", '"head" in item'],
    ["a lease changes during a checkpoint", "if (!this.#encodedEarly.has(item.serial))", '"keys" in item'],
  ),
  ...marksIn(
    "fsm/src/stream/stream-change.ts",
    ["a trim takes several entries", "if (deletes) stream.isDeleting = true;", "stream.chunksWaiting > 0"],
    ["a stream is deleted in several entries", "if (deletes) stream.isDeleting = true;", "stream.isDeleting"],
    ["an abandoned stream is deleted", "const { keys, execute } = await planTrim(", "target.deletes"],
    [
      "a stream's limits change under a trim",
      "const { keys, execute } = await planTrim(",
      "version !== stream.version",
    ],
    [
      "a stream is created while it is deleted",
      'if (stream.isDeleting) return refusedFor("STREAM_DELETING"',
      "stream.isDeleting",
    ],
  ),
  ...marksIn(
    "fsm/src/stream/reserved-keys.ts",
    [
      "the name of a long stream is reused",
      "if (state.streams.vacated.has(name))",
      "state.streams.vacated.has(name)",
    ],
    [
      "ordinary keys keep a stream from being created",
      "return found.entries.length > 0;",
      "found.entries.length > 0",
    ],
    [
      "a recreated stream outgrows its tombstones",
      "stream.appendsUntilLook = APPENDS_PER_LOOK;",
      "stream.isBlankAhead",
    ],
  ),
  ...marksIn("fsm/src/apply/evaluate.ts", [
    "a key is put again before its expiry is applied",
    'return { kind: "upkeep", deleted };',
    "deleted < keys.length",
  ]),
  ...marksIn(
    "fsm/src/apply/loading.ts",
    [
      "leases expire in several entries",
      "if (count > leaseExpiryKeysMax && ",
      "count > leaseExpiryKeysMax && this.leases.size > 0",
    ],
    ["a range is compared in several pages", "range = { start: singleKey(last.key)"],
    ["a transaction reads a range that it has written", "if (isStale) this.stale.add(op);", "isStale"],
  ),
  ...marksIn("fsm/src/apply/txn-view.ts", [
    "a transaction empties a long range",
    "this.#emptiedRanges.push(",
  ]),
  ...marksIn(
    "fsm/src/time/calendar.ts",
    [
      "a gap in log time is counted",
      "this.originMs = originMs;",
      'this.#state === "lapsed" && gapMs > CLOCK_TOLERANCE_MS',
    ],
    ["a gap in log time is ignored", "this.originMs = originMs;", 'this.#state === "forfeited"'],
  ),
  ...marksIn("node/src/group/upkeep/key-expiry.ts", [
    "keys expire in several entries",
    "return this.#dueKeys.splice(",
    "end !== -1",
  ]),
  ...marksIn("store/src/checkpoint/flusher.ts", [
    "a checkpoint waits for the end of an entry",
    "while (queue.isOpen)",
    "queue.isOpen",
  ]),
  ...marksIn("store/src/checkpoint/return-to-checkpoint.ts", [
    "a rollback rewrites the tables",
    "const latestBatch = database.batch();",
  ]),
  ...marksIn("client/src/consumer/position-key.ts", [
    "a consumer finds a new stream",
    "if (!isLater(timestampMs, stored)) {",
  ]),
];
