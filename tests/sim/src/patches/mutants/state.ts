import type { Mutant } from "@raftkv/kit";

type Row = readonly [rule: string, says: string, original: string, replacement: string];

function mutantsOf(file: string, ...rows: Row[]): Mutant[] {
  return rows.map(([rule, says, original, replacement]) => ({ rule, says, file, original, replacement }));
}

export const STATE_MUTANTS: readonly Mutant[] = [
  ...mutantsOf(
    "fsm/src/stream/stream-change.ts",
    [
      "S5",
      "a checkpoint under way shows a later trim",
      "streams.changing(stream);\n    if (first > stream.first &&",
      "if (first > stream.first &&",
    ],
    [
      "F7",
      "a stream's name is free before its chunks are gone",
      "stream.isDeleting && stream.chunksWaiting === 0",
      "stream.isDeleting",
    ],
    [
      "F7",
      "a stream counts as empty since its creation",
      "if (first > stream.first && first === stream.tail.seq) stream.emptySinceMs = nowMs;",
      "",
    ],
  ),
  ...mutantsOf("fsm/src/apply/txn.ts", [
    "F9",
    "in a transaction with a range, a time to live counts from the entry before",
    "new TxnPlan(new TxnView(batch), state, logTimeMs, loaded)",
    "new TxnPlan(new TxnView(batch), state, state.logTimeMs, loaded)",
  ]),
  ...mutantsOf("fsm/src/apply/txn-view.ts", [
    "F1",
    "a transaction still sees the keys of a long range that it has deleted",
    "this.#emptiedRanges.push({ range, keys });",
    "",
  ]),
  ...mutantsOf("fsm/src/apply/evaluate.ts", [
    "F9",
    "an expiry deletes a key that has got a new time to live",
    "isDueMark(lease) && lease <= dueMark(state.elapsedMs)",
    "isDueMark(lease)",
  ]),
  ...mutantsOf("fsm/src/apply/key-writes.ts", [
    "F11",
    "a counter's time to live leaves out the gaps in log time",
    "dueMark(logTimeMs + state.calendar.skippedMs + ttlMs)",
    "dueMark(logTimeMs + ttlMs)",
  ]),
  ...mutantsOf("fsm/src/stream/stream.ts", [
    "S3",
    "a restart forgets that a stream is being deleted",
    "stream.isDeleting = reader.byte() !== 0;",
    "reader.byte();",
  ]),
  ...mutantsOf("fsm/src/stream/stream-reads.ts", [
    "F7",
    "a limit on bytes trims a stream's newest chunk",
    "(offset >= offsetMin || ordinal === tail.ordinal - 1)",
    "offset >= offsetMin",
  ]),
  ...mutantsOf("fsm/src/state/leases.ts", [
    "S5",
    "a checkpoint under way counts a lease's later keys",
    "this.#samples.changing(lease);\n    lease.keys += change;",
    "lease.keys += change;",
  ]),
  ...mutantsOf("fsm/src/state/machine-state.ts", [
    "F5",
    "a new term does not renew the leases",
    "this.leases.renewAll(this.logTimeMs);",
    "",
  ]),
  ...mutantsOf(
    "node/src/group/upkeep/key-expiry.ts",
    [
      "F9",
      "the scan for expired keys moves past entries that are not applied yet",
      "{ dueMs: appliedMs, key: NO_KEY };",
      "{ dueMs: nowMs + 1, key: NO_KEY };",
    ],
    [
      "F9",
      "an idle leader does not record the time",
      'return nowMs - appliedMs >= intervalMs ? { kind: "clock" } : null;',
      "return null;",
    ],
  ),
  ...mutantsOf("node/src/group/upkeep/upkeep.ts", [
    "F11",
    "the leader looks for expired keys by log time",
    "next(nowMs + skippedMs, logTimeMs + skippedMs)",
    "next(nowMs, logTimeMs)",
  ]),
  ...mutantsOf("node/src/group/leadership/leader-duties.ts", [
    "F11",
    "the leader compacts history that is younger than the limit",
    "nowMs + skippedMs - historyKeepMs",
    "nowMs + skippedMs - historyKeepMs / 2",
  ]),
  ...mutantsOf("node/src/group/upkeep/history-monitor.ts", [
    "F11",
    "the leader's own limit of history overrides the cluster's",
    "this.#options.machine()?.settings.historyKeepMs ?? this.#options.keepMs",
    "this.#options.keepMs",
  ]),
  ...mutantsOf("client/src/consumer/consumer.ts", [
    "C12",
    "a consumer commits without checking its position again",
    "tx.relyOn(key, stillAt(key, from));",
    "tx.relyOn(key, []);",
  ]),
  ...mutantsOf("client/src/reading/chunk-source.ts", [
    "C11",
    "a reader goes on in a new stream of the same name",
    "reply.stream?.id !== this.#streamId",
    "reply.stream === null",
  ]),
];
