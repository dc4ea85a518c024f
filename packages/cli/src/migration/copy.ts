// The full copy that `import --from-etcd` and `export --to-etcd` share. It has three steps: `planCopy` reads both
// sides, `roundsOf` yields the writes in batches, and `requireEqual` compares the result. Keys are written in the order
// of their creation in the source, because locks and queues serve their keys in that order.
import { KV } from "@raftkv/etcd";
import type { Id, KeyValue } from "@raftkv/etcd";
import { CliError, EXIT } from "@raftkv/base/command";
import { quoted } from "../export/naming.js";
import type { Link } from "./link.js";

/** A plan caches this many bytes of values. The other values are read again just before they are written. */
const CACHED_BYTES_MAX = 128 * 1024 * 1024;
export const ROUND_KEYS = 1_000;
const ROUND_BYTES = 8 * 1024 * 1024;
/** Updates and deletions create no key, so they may all share a revision. A creation's group is its source revision. */
const UNORDERED_GROUP = 0;
/** The create revision that a key will get in the target when this copy creates it: later than any that exists. */
const YET_TO_BE_CREATED = Infinity;

export interface Change {
  readonly key: Buffer;
  /** Null deletes the key. */
  readonly value: Buffer | null;
  readonly lease: Id;
  /** Whether the target has the key before this change. */
  readonly exists: boolean;
  /** Consecutive changes with the same group may be written in one transaction, and so share a revision. */
  readonly group: number;
}

/** One key of the source. Key and value are Latin-1 strings, which take far less memory than buffers. */
interface PlannedKey {
  readonly key: string;
  /** Null if the value is not cached. */
  readonly value: string | null;
  readonly bytes: number;
  readonly lease: Id;
  /** The key's create revision in the source. */
  readonly created: number;
  /** The key's create revision in the target, or 0 if the target lacks it. */
  readonly createdThere: number;
  /** "recreate" deletes the key and puts it again, to move it in the order of creation. */
  step: "none" | "update" | "create" | "recreate";
}

export interface Plan {
  readonly keys: number;
  /** The keys that only the target has. */
  readonly surplus: readonly string[];
  readonly surplusLeases: ReadonlySet<Id>;
  readonly puts: readonly PlannedKey[];
  readonly leases: ReadonlySet<Id>;
}

export type Pair = readonly [source: KeyValue | undefined, target: KeyValue | undefined];
type Keys = AsyncGenerator<KeyValue, undefined>;

/** Merges both sides by key. */
export async function* pairsOf(source: Keys, target: Keys): AsyncGenerator<Pair> {
  let { value: targetKv } = await target.next();
  for await (const sourceKv of source) {
    while (targetKv !== undefined && targetKv.key.compare(sourceKv.key) < 0) {
      yield [undefined, targetKv];
      targetKv = (await target.next()).value;
    }
    const isSame = targetKv?.key.equals(sourceKv.key) === true;
    yield [sourceKv, isSame ? targetKv : undefined];
    if (isSame) targetKv = (await target.next()).value;
  }
  for (; targetKv !== undefined; targetKv = (await target.next()).value) yield [undefined, targetKv];
}

export const isEqual = ([sourceKv, targetKv]: Pair): boolean =>
  sourceKv !== undefined && targetKv?.lease === sourceKv.lease && targetKv.value.equals(sourceKv.value);

/**
 * Decides what to write for each key. Keys with a lease are recreated if they are out of order. Other keys are
 * recreated only with `reordersAll`, because their watchers would see a deletion.
 */
export async function planCopy(
  pairs: AsyncIterable<Pair>,
  { isDone = isEqual, reordersAll = true },
): Promise<Plan> {
  const surplus: string[] = [];
  const surplusLeases = new Set<Id>();
  const sourceKeys: PlannedKey[] = [];
  const leases = new Set<Id>();
  let bytesToWrite = 0;
  for await (const [sourceKv, targetKv] of pairs) {
    const key = ((sourceKv ?? targetKv) as KeyValue).key.toString("latin1");
    if (sourceKv === undefined) {
      surplus.push(key);
      surplusLeases.add(targetKv?.lease ?? 0);
      continue;
    }
    const { create_revision: created, lease } = sourceKv;
    const createdThere = targetKv?.create_revision ?? 0;
    const bytes = sourceKv.value.length;
    let step: PlannedKey["step"] = "create";
    if (targetKv !== undefined) step = isDone([sourceKv, targetKv]) ? "none" : "update";
    if (step !== "none") bytesToWrite += bytes;
    const isCached = step !== "none" && bytesToWrite <= CACHED_BYTES_MAX;
    const value = isCached ? sourceKv.value.toString("latin1") : null;
    sourceKeys.push({ key, value, bytes, lease, created, createdThere, step });
    leases.add(lease);
  }
  sourceKeys.sort((a, b) => a.created - b.created);
  // Keys with and without a lease are ordered separately. Otherwise one old lock that has expired in the target would
  // cause all newer keys to be rewritten.
  markMisplaced(sourceKeys.filter(({ lease }) => lease !== 0));
  if (reordersAll) markMisplaced(sourceKeys.filter(({ lease }) => lease === 0));
  return {
    keys: sourceKeys.length,
    surplus,
    surplusLeases,
    puts: sourceKeys.filter(({ step }) => step !== "none"),
    leases,
  };
}

/**
 * Marks for "recreate" each key that is misplaced: in the target, it would not come after all keys that are older in
 * the source. Once one key has to be created or recreated, every younger key that the target has is misplaced too.
 * `keys` must be sorted by their creation in the source. Keys of one source transaction have no order among themselves.
 */
function markMisplaced(keys: readonly PlannedKey[]): void {
  // Both are the highest create revision in the target: of all keys so far, and of those from earlier transactions.
  let highestSoFar = 0;
  let highestOfOlder = 0;
  for (const [at, key] of keys.entries()) {
    const beginsTransaction = key.created !== keys[at - 1]?.created;
    if (beginsTransaction) highestOfOlder = highestSoFar;
    // A large transaction is split when it is imported, so a tie is allowed, except for leased keys such as a lock's.
    const mayTie = key.lease === 0;
    const isMisplaced = mayTie ? key.createdThere < highestOfOlder : key.createdThere <= highestOfOlder;
    if (isMisplaced && key.step !== "create") key.step = "recreate";
    const createdAfterCopy = isMisplaced || key.step === "create" ? YET_TO_BE_CREATED : key.createdThere;
    highestSoFar = Math.max(highestSoFar, createdAfterCopy);
  }
}

/** Yields the plan's changes in rounds, each with the number of keys that are done after it. */
export async function* roundsOf(
  { puts, surplus }: Plan,
  source: Link,
  revision: number,
): AsyncGenerator<[Change[], number]> {
  for (let at = 0; at < surplus.length; at += ROUND_KEYS)
    yield [surplus.slice(at, at + ROUND_KEYS).map(deletionOf), at];
  let from = 0;
  while (from < puts.length) {
    const to = endOfRound(puts, from);
    const roundKeys = puts.slice(from, to);
    const roundPuts = await Promise.all(roundKeys.map((planned) => putOf(planned, source, revision)));
    // A put follows its deletion at once, so that a copy that stops leaves at most one key deleted.
    const changes = roundPuts.flatMap((put, at) =>
      roundKeys[at]?.step === "recreate" ? [deletionOf(roundKeys[at].key), put] : [put],
    );
    yield [changes, surplus.length + to];
    from = to;
  }
}

function endOfRound(puts: readonly PlannedKey[], from: number): number {
  let to = from;
  for (let bytes = 0; to < puts.length && to - from < ROUND_KEYS && bytes < ROUND_BYTES; to += 1)
    bytes += puts[to]?.bytes ?? 0;
  return to;
}

function deletionOf(key: string): Change {
  return { key: Buffer.from(key, "latin1"), value: null, lease: 0, exists: true, group: UNORDERED_GROUP };
}

async function putOf(planned: PlannedKey, source: Link, revision: number): Promise<Change> {
  const key = Buffer.from(planned.key, "latin1");
  const value =
    planned.value === null
      ? ((await source.call(KV.Range, { key, revision })).kvs[0] as KeyValue).value
      : Buffer.from(planned.value, "latin1");
  const isUpdate = planned.step === "update";
  const group = isUpdate ? UNORDERED_GROUP : planned.created;
  return { key, value, lease: planned.lease, exists: isUpdate, group };
}

/**
 * Checks every pair with `isFine`.
 * @throws {CliError} SIDES_DIFFER.
 */
export async function requireEqual(pairs: AsyncIterable<Pair>, isFine = isEqual): Promise<void> {
  for await (const pair of pairs) {
    if (isFine(pair)) continue;
    const key = quoted(((pair[0] ?? pair[1]) as KeyValue).key);
    throw new CliError(
      "SIDES_DIFFER",
      EXIT.refused,
      `etcd and the cluster differ in the key ${key} after the copy: stop their other writers, and copy again`,
    );
  }
}
