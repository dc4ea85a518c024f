import { mutant } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

/** Streams, counters, keys that expire, and chosen lease ids. */
export const FORMAT_6_MUTANTS: readonly Mutant[] = [
  mutant("F7", "a refused transaction moves its streams on", "apply/txn.ts", [
    "  const outcome = runToEnd(plan.run(txn, batch));\n",
    '  const outcome = runToEnd(plan.run(txn, batch));\n  if ("kind" in outcome) plan.commitAppends();\n',
  ]),
  mutant("F7", "two appends of a transaction get the same number", "stream/append.ts", [
    "earlierAppends?.tail ?? stream?.tail",
    "stream?.tail",
  ]),
  mutant("S8", "a new stream is blank ahead whatever lies there", "stream/streams.ts", [
    "this.foundBlank.delete(name)",
    "true",
  ]),
  mutant("S8", "an old stream is blank ahead whatever lies there", "stream/reserved-keys.ts", [
    "stream.isBlankAhead = await",
    "stream.isBlankAhead = next > 0 || await",
  ]),
  mutant("F7", "a timestamp falls", "stream/append.ts", [
    "Math.max(timestampMs, append.timestampMs ?? 0)",
    "Math.max(0 * timestampMs, append.timestampMs ?? 0)",
  ]),
  mutant("F7", "an append passes another fence", "stream/append.ts", [
    "compareBytes(token, fence) !== 0",
    "compareBytes(token, fence) < 0",
  ]),
  mutant("F7", "a name is free while chunks of it are left", "stream/stream-change.ts", [
    "stream.isDeleting && stream.chunksWaiting === 0",
    "stream.isDeleting",
  ]),
  mutant("F7", "settings that were replaced still trim", "stream/stream-change.ts", [
    "version === stream.version ? seq : 0",
    "version <= stream.version ? seq : 0",
  ]),
  mutant("C5", "a checkpoint has a stream as it is later", "stream/append.ts", [
    "  streams.changing(stream);\n",
    "",
  ]),
  mutant("F8", "a delete of a range takes chunks", "apply/decision.ts", [
    "if (streamKeyRefusal === null) yield*",
    "yield*",
  ]),
  mutant("F8", "a plain put writes among the chunks", "stream/reserved-keys.ts", [
    "if (keySource[at] === 0) return true;",
    "if (keySource[at] === 1) return true;",
  ]),
  mutant("F8", "a stream is created over ordinary keys", "stream/reserved-keys.ts", [
    "found.entries.length > 0",
    "found.entries.length > 1",
  ]),
  mutant("F8", "a transaction writes among the chunks of the stream that it creates", "apply/txn.ts", [
    "this.#keyOfNewStream() ?? ",
    "(this.#keyOfNewStream() && null) ?? ",
  ]),
  mutant("F9", "a key expires because the leader names it", "apply/evaluate.ts", [
    "lease <= dueMark(state.elapsedMs)",
    "lease <= dueMark(state.elapsedMs + 1)",
  ]),
  mutant("F9", "an increment renews the due time", "apply/key-writes.ts", [
    "previousVersion?.lease ?? (ttlMs === 0 ? 0 :",
    "(ttlMs === 0 ? (previousVersion?.lease ?? 0) :",
  ]),
  mutant("F9", "a due time compares as a lease", "apply/compare.ts", [
    "isDueMark(entry.lease)",
    "isDueMark(-entry.lease)",
  ]),
  mutant("F10", "keys of a chunk's shape are refused before there is a stream", "stream/reserved-keys.ts", [
    "!state.streams.wereUsed ||",
    "state.streams.size < 0 ||",
  ]),
  mutant("F8", "a plain put below the name of a deleted stream goes unnoticed", "stream/reserved-keys.ts", [
    " && state.streams.vacated.isEmpty",
    "",
  ]),
  mutant("F10", "the metadata has a piece that older members lack", "stream/streams.ts", [
    "this.#counter > 0",
    "this.#counter >= 0",
  ]),
  mutant("–", "two leases share a number", "apply/evaluate.ts", [
    "leases.has(leaseFromIndex) ? SPARE_LEASES_FROM + leaseFromIndex : leaseFromIndex",
    "leases.has(leaseFromIndex) ? SPARE_LEASES_FROM : leaseFromIndex",
  ]),
];
