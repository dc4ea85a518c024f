// Generates Raft logs of store operations, and applies them to a store as the state machine would.

import { Store } from "@raftkv/store";
import type { AttachedGroup, MutationBatch, StoreOptions } from "@raftkv/store";
import { until } from "@raftkv/kit";
import type { StoreDisk } from "../../dist/options.js";
import type { KeyOperation, Operation } from "./model.js";
import { Model } from "./model.js";
import type { Random } from "./random.js";

/** Few keys, so that they are written again and again, and some that are easy to confuse (S7). */
const AWKWARD = [
  "",
  "\x00",
  "a",
  "a\x00",
  "a\x00\x00",
  "a\x01",
  "a\xff",
  "a\xff\xff",
  "\xff",
  "\xff\xff",
  "b",
];
export const KEYS: readonly Buffer[] = [
  ...AWKWARD.map((text) => Buffer.from(text, "latin1")),
  ...Array.from({ length: 8 }, (_, i) => Buffer.from(`key-${i}`)),
];
export const LEASES: readonly number[] = [1, 2, 255, 256, 2 ** 32, 2 ** 53 - 2];

/**
 * A random log consists of stretches of this many entries. In about half of the stretches, each entry changes a single
 * non-empty key, so that the store can combine the changes into packs.
 */
const STRETCH = 40;

/** A log of random operations: entry i is `operations[i - 1]`. */
export function randomLog(random: Random, length: number): Operation[] {
  const operations: Operation[] = [];
  let isPlain = false;
  for (let i = 0; i < length; i++) {
    if (i % STRETCH === 0) isPlain = random.chance(0.5);
    const dice = random.fraction();
    if (isPlain) operations.push({ ...randomChange(random, i), key: random.pick(KEYS.slice(1)) });
    else if (dice < 0.05) operations.push({ kind: "noop" });
    else if (dice < 0.08) operations.push({ kind: "compact", behind: random.below(40) });
    else if (dice < 0.15) operations.push({ kind: "txn", operations: randomTransaction(random, i) });
    else operations.push(randomChange(random, i));
  }
  return operations;
}

/** Adds a stamp to each entry after the first `plain` ones. The stamps' numbers give varints of various lengths. */
export function stamped(operations: readonly Operation[], plain: number): Operation[] {
  const number = (at: number): number => [0, 1, 127, 128, 2 ** 21, 2 ** 47][at % 6] ?? 0;
  return operations.map((operation, at) =>
    at < plain
      ? operation
      : {
          ...operation,
          stamp: { logTimeMs: number(at) + at, user: number(at >> 1), client: number(at >> 2) },
        },
  );
}

function randomChange(random: Random, i: number): KeyOperation {
  const key = random.pick(KEYS);
  if (random.chance(0.2)) return { kind: "delete", key };
  const lease = random.chance(0.4) ? random.pick(LEASES) : 0;
  return { kind: "put", key, value: randomValue(random, i), lease };
}

/** Changes of different keys, in any order. */
function randomTransaction(random: Random, i: number): KeyOperation[] {
  const changes = new Map<string, KeyOperation>();
  for (let n = random.below(6); n > 0; n--) {
    const change = randomChange(random, i);
    changes.set(change.key.toString("latin1"), change);
  }
  return [...changes.values()];
}

/** Returns a value that is usually small, and sometimes empty or close to `TEST_INLINE_BYTES_MAX` in size. */
function randomValue(random: Random, i: number): Buffer {
  const length = random.pick([0, 1, 10, 10, 10, 30, 63, 64, 65, 200]);
  return Buffer.alloc(length, `v${i}.`);
}

export const TEST_INLINE_BYTES_MAX = 64;

export function modelOf(operations: readonly Operation[]): Model {
  const model = new Model();
  for (const operation of operations) model.apply(operation);
  return model;
}

/** Applies the entries after the store's applied index, up to and including `to`, as one batch of term 1. */
export async function applyTo(store: Store, operations: readonly Operation[], to: number): Promise<void> {
  if (needsStamps(store, operations, to)) await store.allowStamps();
  const batch = store.beginBatch();
  for (let index = store.applied.index + 1; index <= to; index++) {
    batch.beginEntry(index, 1);
    const operation = operations[index - 1];
    batch.stamp = operation?.stamp ?? null;
    for (const change of changesOf(operation)) applyChange(batch, change);
    if (operation?.kind === "compact") compact(store, batch, operation.behind);
  }
  await store.applyMutationsRaft(batch);
}

/** Like `applyTo`, but each entry is its own batch and uses `writeAhead`, with an event-loop turn after each change. */
export async function applyAhead(store: Store, operations: readonly Operation[], to: number): Promise<void> {
  for (let index = store.applied.index + 1; index <= to; index++) {
    const operation = operations[index - 1];
    if (needsStamps(store, operations, index)) await store.allowStamps();
    const batch = store.beginBatch();
    batch.stamp = operation?.stamp ?? null;
    await store.writeAhead(batch, slowly(batch, changesOf(operation)));
    batch.beginEntry(index, 1);
    if (operation?.kind === "compact") compact(store, batch, operation.behind);
    await store.applyMutationsRaft(batch);
  }
}

/** Whether the entries up to `to` bring the store's first stamp, which waits for a checkpoint that is being made. */
export function needsStamps(store: Store, operations: readonly Operation[], to: number): boolean {
  return !store.isStamped && operations[to - 1]?.stamp !== undefined;
}

function* slowly(batch: MutationBatch, changes: readonly KeyOperation[]): Generator<void, void, void> {
  for (const change of changes) {
    applyChange(batch, change);
    const turn = { isOver: false };
    setImmediate(() => (turn.isOver = true));
    while (!turn.isOver) yield;
  }
}

function changesOf(operation: Operation | undefined): readonly KeyOperation[] {
  if (operation === undefined || operation.kind === "noop" || operation.kind === "compact") return [];
  return operation.kind === "txn" ? operation.operations : [operation];
}

function compact(store: Store, batch: MutationBatch, behind: number): void {
  const floor = batch.revision - behind;
  if (floor > store.compactionFloor) batch.compact(floor);
}

export function applyChange(batch: MutationBatch, change: KeyOperation): void {
  if (change.kind === "put") batch.put(change.key, change.value, change.lease);
  else batch.delete(change.key);
}

/** Like `applyTo`, but in batches of random sizes. */
export async function applyInSplits(
  store: Store,
  operations: readonly Operation[],
  to: number,
  random: Random,
): Promise<void> {
  while (store.applied.index < to) {
    await applyTo(store, operations, Math.min(to, store.applied.index + 1 + random.below(12)));
  }
}

/** Opens a store and attaches a stub group, whose metadata is the applied index under the name `index`. */
export async function openWithGroup(
  directory: string,
  options?: Partial<StoreOptions>,
  disk?: StoreDisk,
  group: Partial<AttachedGroup> = {},
): Promise<Store> {
  const store = await Store.open(directory, { inlineValueBytesMax: TEST_INLINE_BYTES_MAX, ...options }, disk);
  store.attachGroup({
    metadata: () => new Map([["index", Buffer.from(`${store.applied.index}`)]]),
    ...group,
  });
  return store;
}

/** A `WhenDurable` for a Raft log that is always durable. */
export const durableNow = (): Promise<void> => Promise.resolve();

/** Resolves when LevelDB has everything. */
export async function whenWritten(store: Store): Promise<void> {
  await until("LevelDB has everything", () => store.unwrittenBytes === 0);
}
