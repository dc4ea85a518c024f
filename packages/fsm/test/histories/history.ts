// fast-check generators for a history: a random Raft log, and a schedule of steps for each of two replicas.

import {
  array,
  boolean,
  constant,
  constantFrom,
  integer,
  nat,
  oneof,
  record,
  subarray,
  tuple,
} from "fast-check";
import type { Arbitrary } from "fast-check";
import { singleKey } from "@raftkv/base";
import type { Command, Compare, Delete, Get, Op, Put, Txn } from "@raftkv/fsm";
import type { KeyRange } from "@raftkv/store";
import { chunkKey } from "@raftkv/protocol";
import { newCommands, newOperations } from "./format-6.js";

/** There are few keys, so that commands conflict, and some are easy to confuse (S7). */
export const KEYS: readonly Buffer[] = ["", "\0", "a", "a\0", "a\xff", "b", "c", "\xff"].map((text) =>
  Buffer.from(text, "latin1"),
);

/** Describes how to choose a command's session and sequence numbers. */
export interface InSession {
  /** An index into the sessions opened so far. */
  readonly session: number;
  /** How many sequence numbers to skip. With `late`, the command instead takes a number that was skipped earlier. */
  readonly skip: number;
  readonly late: boolean;
  readonly unnumbered: boolean;
  /** How many numbers before the command's own are left unacknowledged. */
  readonly unanswered: number;
  readonly predecessor: "none" | "last" | "missing";
}

/**
 * An entry whose leases, sessions, revisions, versions and timestamp are relative to the state before it. `resolve.ts`
 * turns them into absolute values.
 */
export type EntrySpec =
  | { readonly kind: "noop" | "configuration"; readonly newTerm: boolean }
  | {
      readonly kind: "command";
      readonly command: Command;
      readonly advanceMs: number;
      readonly inSession: InSession | null;
    }
  /** An earlier command again, as a client's retry. */
  | { readonly kind: "retry"; readonly back: number; readonly advanceMs: number };

export type Step =
  | { readonly kind: "apply"; readonly entries: number }
  /** Applies `entries` entries while a checkpoint is being written. */
  | { readonly kind: "checkpoint meanwhile"; readonly entries: number }
  /**
   * A replica that is `ahead` entries further sends a snapshot. After `chunks` chunks, more entries are applied. The
   * snapshot is then either installed or abandoned.
   */
  | {
      readonly kind: "snapshot";
      readonly ahead: number;
      readonly chunks: number;
      readonly entries: number;
      readonly checkpoint: boolean;
      readonly ends: SnapshotEnd;
    }
  | { readonly kind: "checkpoint" | "checkpoint that the log does not cover" | "yield" | "compare" }
  /** Writes a checkpoint, and waits until the compacted history is garbage-collected. */
  | { readonly kind: "collect" }
  /** Restarts the replica: "close" writes a checkpoint first, and "kill" does not. */
  | { readonly kind: "close" | "kill" };

/** How the installation of a snapshot ends. */
export type SnapshotEnd = (typeof SNAPSHOT_ENDS)[number];
export const SNAPSHOT_ENDS = [
  "installed",
  /** The transfer is aborted, and the received chunks are discarded. */
  "cut",
  /** The snapshot is complete, but the Raft log has not recorded it. */
  "killed before the log",
  /** The log has recorded the snapshot, but its checkpoint file has not been renamed into place. */
  "killed before the rename",
] as const;

export interface ReplicaSpec {
  readonly steps: readonly Step[];
  readonly mode: "sync" | "nosync";
  readonly cacheBytes: number;
  readonly unwrittenBytesMax: number;
  readonly sliceBytes: number;
  /** Speeds up the clock, so that time-sliced work yields to the event loop after every step. */
  readonly isHurried: boolean;
}

export interface History {
  readonly entries: readonly EntrySpec[];
  readonly replicas: readonly [ReplicaSpec, ReplicaSpec];
}

const key = constantFrom(...KEYS);
const value = constantFrom(0, 1, 5, 63, 64, 200).map((length) => Buffer.alloc(length, "v"));
/** Selects a lease: 0 is none, 1 is an id that was never granted, and higher numbers pick a granted lease. */
const lease = oneof(
  { weight: 2, arbitrary: constant(0) },
  { weight: 3, arbitrary: integer({ min: 1, max: 7 }) },
);
const range: Arbitrary<KeyRange> = oneof(
  { weight: 2, arbitrary: key.map((start) => singleKey(start)) },
  { weight: 3, arbitrary: record({ start: key, end: oneof(key, constant(null)) }) },
);
const ttlMs = constantFrom(1, 50, 500, 5_000);

const put: Arbitrary<Put> = record({
  kind: constant("put" as const),
  key,
  value,
  lease,
  wantPrevious: boolean(),
});
const del: Arbitrary<Delete> = record({ kind: constant("delete" as const), range, wantPrevious: boolean() });
const bound = oneof({ weight: 3, arbitrary: constant(0) }, { weight: 1, arbitrary: nat(30) });
const get: Arbitrary<Get> = record({
  kind: constant("get" as const),
  range,
  limit: constantFrom(0, 0, 1, 2, 5),
  order: constantFrom("ascending" as const, "descending" as const),
  keysOnly: boolean(),
  countOnly: boolean(),
  minModRevision: bound,
  maxModRevision: bound,
  minCreateRevision: bound,
  maxCreateRevision: bound,
});
const relation = constantFrom("=" as const, "!=" as const, "<" as const, ">" as const);
const compare: Arbitrary<Compare> = oneof(
  {
    weight: 1,
    arbitrary: record({ range, target: constant("value" as const), relation, operand: value }),
  },
  {
    weight: 3,
    arbitrary: record({
      range,
      target: constantFrom("version" as const, "create" as const, "mod" as const, "lease" as const),
      relation,
      operand: constantFrom(0, 0, 1, 2, 5, 20),
    }),
  },
);

const txnOf = (op: Arbitrary<Op>): Arbitrary<Txn & { kind: "txn" }> =>
  record({
    kind: constant("txn" as const),
    compares: array(compare, { maxLength: 2 }),
    then: array(op, { maxLength: 4 }),
    else: array(op, { maxLength: 4 }),
  });
const flatOp: Arbitrary<Op> = oneof(put, del, get);
const txn = txnOf(oneof({ weight: 5, arbitrary: flatOp }, { weight: 1, arbitrary: txnOf(flatOp) }));

/** Generates catalog changes with one or two routes, some of which name group 2. */
const routes = tuple(constantFrom(1, 1, 1, 2), constantFrom(1, 2), constantFrom(0, 1, 2, 3), key).map(
  ([first, second, routeId, split]): Command => ({
    kind: "catalogChange",
    expectedVersion: 0,
    routes:
      split.length === 0
        ? [{ routeId: 1, start: split, end: null, groupId: first }]
        : [
            { routeId: 1, start: Buffer.alloc(0), end: split, groupId: first },
            { routeId: routeId === 1 ? 0 : routeId, start: split, end: null, groupId: second },
          ],
  }),
);
const settings: Arbitrary<Command> = oneof(
  constantFrom(1, 5, 100).map((leasesMax) => ({ leasesMax })),
  constantFrom(1, 3, 100).map((sessionsMax) => ({ sessionsMax })),
  constantFrom(2, 8, 100).map((sessionResultsMax) => ({ sessionResultsMax })),
  constantFrom(1, 100, 1_000_000).map((resultBytesMax) => ({ resultBytesMax })),
  constantFrom(1, 300, 1_000_000).map((allResultBytesMax) => ({ allResultBytesMax })),
  constantFrom(1, 3, 100_000).map((rangeDeleteKeysMax) => ({ rangeDeleteKeysMax })),
  constantFrom(100, 500, 1_000_000).map((answerBytesMax) => ({ answerBytesMax })),
  constantFrom(1, 3, 10_000).map((leaseExpiryKeysMax) => ({ leaseExpiryKeysMax })),
  constantFrom(1, 2, 10_000).map((leaseKeysMax) => ({ leaseKeysMax })),
  constantFrom(1, 6, 100, 1_000_000).map((allResultsMax) => ({ allResultsMax })),
).map((changed) => ({ kind: "settingsChange" as const, settings: changed }));

const command: Arbitrary<Command> = oneof(
  { weight: 10, arbitrary: put },
  { weight: 5, arbitrary: del },
  { weight: 8, arbitrary: txn },
  { weight: 4, arbitrary: record({ kind: constant("leaseGrant" as const), ttlMs }) },
  { weight: 2, arbitrary: record({ kind: constant("leaseRevoke" as const), lease }) },
  {
    weight: 2,
    arbitrary: record({ kind: constant("leaseKeepAlive" as const), leases: array(lease, { maxLength: 3 }) }),
  },
  {
    weight: 4,
    arbitrary: record({ kind: constant("sessionOpen" as const), ttlMs: constantFrom(50, 5_000, 100_000) }),
  },
  { weight: 1, arbitrary: constantFrom<Command>({ kind: "sessionKeepAlive" }, { kind: "sessionClose" }) },
  { weight: 2, arbitrary: record({ kind: constant("compact" as const), revision: nat(10) }) },
  { weight: 1, arbitrary: routes },
  { weight: 3, arbitrary: constant<Command>({ kind: "clock" }) },
  { weight: 3, arbitrary: settings },
);
/** An entry's timestamp relative to log time. It is sometimes negative, which must do no harm. */
const advanceMs = oneof(
  { weight: 6, arbitrary: constantFrom(0, 1, 10, 60) },
  { weight: 1, arbitrary: constantFrom(-100, 600, 6_000) },
);
const inSession: Arbitrary<InSession> = record({
  session: nat(5),
  skip: constantFrom(0, 0, 0, 1, 5),
  late: constantFrom(false, false, false, true),
  unnumbered: constantFrom(false, false, false, false, true),
  unanswered: constantFrom(0, 1, 3, 100),
  predecessor: constantFrom("none", "none", "last", "last", "missing"),
});
const entryOf = (said: Arbitrary<Command>): Arbitrary<EntrySpec> =>
  oneof(
    {
      weight: 1,
      arbitrary: record({
        kind: constantFrom("noop" as const, "configuration" as const),
        newTerm: boolean(),
      }),
    },
    {
      weight: 12,
      arbitrary: record({
        kind: constant("command" as const),
        command: said,
        advanceMs,
        inSession: oneof(constant(null), inSession),
      }),
    },
    { weight: 3, arbitrary: record({ kind: constant("retry" as const), back: nat(12), advanceMs }) },
  );

const step: Arbitrary<Step> = oneof(
  {
    weight: 8,
    arbitrary: record({ kind: constant("apply" as const), entries: integer({ min: 1, max: 20 }) }),
  },
  {
    weight: 4,
    arbitrary: constantFrom<Step>(
      { kind: "checkpoint" },
      { kind: "checkpoint" },
      { kind: "checkpoint that the log does not cover" },
      { kind: "collect" },
      { kind: "yield" },
      { kind: "compare" },
    ),
  },
  { weight: 1, arbitrary: constantFrom<Step>({ kind: "close" }, { kind: "kill" }) },
  {
    weight: 1,
    arbitrary: record({
      kind: constant("checkpoint meanwhile" as const),
      entries: integer({ min: 1, max: 20 }),
    }),
  },
  {
    weight: 1,
    arbitrary: record({
      kind: constant("snapshot" as const),
      ahead: nat(30),
      chunks: nat(4),
      entries: nat(6),
      checkpoint: boolean(),
      ends: constantFrom("installed" as const, ...SNAPSHOT_ENDS),
    }),
  },
);
const replica: Arbitrary<ReplicaSpec> = record({
  steps: array(step, { maxLength: 16, size: "max" }),
  mode: constantFrom("sync" as const, "nosync" as const),
  cacheBytes: constantFrom(0, 2_000, 1_000_000),
  unwrittenBytesMax: constantFrom(0, 1_000_000),
  sliceBytes: constantFrom(1, 100, 32_768),
  isHurried: boolean(),
});

const { write, read } = newOperations(put, get);
const mixedOp: Arbitrary<Op> = oneof(
  { weight: 2, arbitrary: flatOp },
  { weight: 3, arbitrary: write },
  { weight: 2, arbitrary: read },
);
/** The model does not know at which point the loading of a transaction gives up, which matters from format 4 on. */
const withinReach = (one: Command): boolean =>
  one.kind !== "settingsChange" ||
  !("rangeDeleteKeysMax" in one.settings || "answerBytesMax" in one.settings);
const commandOfFormat6: Arbitrary<Command> = oneof(
  { weight: 3, arbitrary: command.filter(withinReach) },
  { weight: 3, arbitrary: write },
  { weight: 2, arbitrary: newCommands(KEYS) },
  { weight: 2, arbitrary: txnOf(oneof({ weight: 6, arbitrary: mixedOp }, txnOf(mixedOp))) },
);
const RAISE: EntrySpec = {
  kind: "command",
  command: { kind: "settingsChange", settings: { logFormat: 6 } },
  advanceMs: 0,
  inSession: null,
};
/** Switches to log format 7, and makes the calendar's origin rise by 300 ms per entry, which is between the TTLs. */
const withCalendar = (entries: EntrySpec[]): EntrySpec[] => [
  { ...RAISE, command: { kind: "settingsChange", settings: { logFormat: 7 } } },
  ...entries.map((entry, at): EntrySpec =>
    entry.kind === "command" && entry.command.kind === "calendar" && entry.command.originMs !== 0
      ? { ...entry, command: { kind: "calendar", originMs: 1_800_000_000_000 + 300 * at } }
      : entry,
  ),
];
const commandOfFormat7: Arbitrary<Command> = oneof(
  { weight: 7, arbitrary: commandOfFormat6 },
  constantFrom(1, 1, 1, 0).map((originMs) => ({ kind: "calendar" as const, originMs })),
);
/** A change's revision is relative to the key's own changes (`resolve.ts`). */
const undo: Arbitrary<Command> = record({
  kind: constant("undo" as const),
  changes: tuple(
    subarray([...KEYS, Buffer.from("n"), Buffer.from(chunkKey(Buffer.from("b"), 0))], {
      minLength: 1,
      maxLength: 5,
    }),
    array(constantFrom(0, 0, 0, 0, 0, 1, 1, 2, 3, 6), { minLength: 5, maxLength: 5 }),
  ).map(([keys, revisions]) =>
    keys.toSorted((a, b) => a.compare(b)).map((one, at) => ({ key: one, revision: revisions[at] ?? 0 })),
  ),
  isPartial: boolean(),
});
/** Keys often come and go around the floor, where replicas differ in what they have collected (F14). */
const commandOfFormat8: Arbitrary<Command> = oneof(
  { weight: 6, arbitrary: commandOfFormat7 },
  { weight: 5, arbitrary: put.map((one) => ({ ...one, lease: 0 })) },
  { weight: 2, arbitrary: del },
  { weight: 4, arbitrary: undo },
  { weight: 1, arbitrary: record({ kind: constant("compact" as const), revision: nat(10) }) },
);
/** Switches to log format 8 after `raiseAt` entries. Those have no stamps, and no node would propose an undo there. */
const withStamps = ([entries, raiseAt]: [EntrySpec[], number]): EntrySpec[] =>
  withCalendar([
    ...entries.slice(0, raiseAt).filter((entry) => entry.kind !== "command" || entry.command.kind !== "undo"),
    { ...RAISE, command: { kind: "settingsChange", settings: { logFormat: 8 } } },
    ...entries.slice(raiseAt),
  ]);
const quotaChange: Arbitrary<Command> = record({
  kind: constant("quotaChange" as const),
  change: record({
    scope: constant("prefix" as const),
    name: key,
    limits: record(
      { keys: constantFrom(0, 1, 2, 4, null), bytes: constantFrom(10, 150, 500, null) },
      { requiredKeys: [] },
    ),
  }),
});
const commandOfFormat10 = oneof({ weight: 8, arbitrary: commandOfFormat8 }, quotaChange);
const withQuotas = (entries: EntrySpec[]): EntrySpec[] =>
  withCalendar([{ ...RAISE, command: { kind: "settingsChange", settings: { logFormat: 10 } } }, ...entries]);
const LENGTH = { minLength: 5, maxLength: 90, size: "max" } as const;

export const history: Arbitrary<History> = record({
  entries: oneof(
    array(entryOf(command), LENGTH),
    array(entryOf(commandOfFormat6), LENGTH).map((entries) => [RAISE, ...entries]),
    array(entryOf(commandOfFormat7), LENGTH).map(withCalendar),
    { weight: 2, arbitrary: tuple(array(entryOf(commandOfFormat8), LENGTH), nat(15)).map(withStamps) },
    array(entryOf(commandOfFormat10), LENGTH).map(withQuotas),
  ),
  replicas: tuple(replica, replica),
});
