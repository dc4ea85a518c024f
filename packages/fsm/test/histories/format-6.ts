// Generators for the commands and operations that log format 6 added. They use few keys, so that commands conflict.
import { array, boolean, constant, constantFrom, nat, oneof, record, subarray, tuple } from "fast-check";
import type { Arbitrary } from "fast-check";
import type { Command, Get, Op, Put } from "@raftkv/fsm";
import { PLAIN_PUT, chunkKey, encodeRecords, leaseOfId } from "@raftkv/protocol";
import type { StreamChange, TxnAppend, TxnIncrement } from "@raftkv/protocol";

const bytes = (text: string): Buffer => Buffer.from(text, "latin1");
/** Stream names. The ordinary key "a\0" lies in the range that the stream "a" would reserve. */
const name = constantFrom("a", "b", "b", "b/c", "c").map(bytes);
const counter = constantFrom("n", "n", "a", "a\0").map(bytes);
const ttlMs = constantFrom(0, 1, 50, 5_000);
const fence = constantFrom("", "", "x", "y").map(bytes);
const nowMs = nat(20);

const records = array(nat(200), { minLength: 1, maxLength: 3 }).map((lengths) =>
  encodeRecords(
    lengths.map((length) => ({
      body: Buffer.alloc(length, "r"),
      headers: length % 2 === 0 ? [] : [[bytes("h"), bytes("v")]],
    })),
  ),
);
const append: Arbitrary<TxnAppend> = record({
  kind: constant("append" as const),
  name,
  records,
  matchSeq: constantFrom(null, null, null, null, 0, 2),
  fence,
  timestampMs: nowMs,
});
const increment: Arbitrary<TxnIncrement> = record({
  kind: constant("increment" as const),
  key: counter,
  by: constantFrom(1, 1, -3, 0, Number.MAX_SAFE_INTEGER),
  ttlMs,
});
const change: Arbitrary<StreamChange> = oneof(
  record({
    kind: constant("create" as const),
    settings: record(
      { keepMs: nat(9), deleteEmptyMs: nat(9), requireFence: boolean() },
      { requiredKeys: [] },
    ),
    ifExists: constantFrom("update" as const, "refuse" as const),
    startSeq: constantFrom(0, 0, 9),
  }),
  record({ kind: constant("fence" as const), fence }),
  { weight: 3, arbitrary: record({ kind: constant("trim" as const), seq: nat(12) }) },
  constant({ kind: "delete" as const }),
);

/** Built on the plain `put` and `get`, whose leases and revisions are relative as in `history.ts`. */
export function newOperations(
  put: Arbitrary<Put>,
  get: Arbitrary<Get>,
): { readonly write: Arbitrary<Exclude<Op, Get>>; readonly read: Arbitrary<Get> } {
  const extra = oneof(
    ttlMs.map((ms) => ({ ...PLAIN_PUT, ttlMs: ms })),
    record({ ttlMs: constant(0), keepValue: boolean(), keepLease: boolean(), anyKey: boolean() }),
  );
  const withExtra = tuple(put, extra).map(([plain, more]): Put => ({
    ...plain,
    lease: more.ttlMs !== 0 || more.keepLease ? 0 : plain.lease,
    extra: more,
  }));
  const shaped = tuple(oneof(put, withExtra), name).map(([one, of]): Put => ({
    ...one,
    key: chunkKey(of, 0),
  }));
  const getExtra = record({
    revision: constantFrom(0, 0, 0, 0, 1, 2, 3, 6),
    sortBy: constantFrom(
      "key" as const,
      "version" as const,
      "create" as const,
      "mod" as const,
      "value" as const,
    ),
    countAll: boolean(),
  });
  return {
    write: oneof(
      { weight: 6, arbitrary: append },
      { weight: 3, arbitrary: increment },
      { weight: 3, arbitrary: withExtra },
      shaped,
    ),
    read: tuple(get, getExtra).map(([plain, more]) => ({ ...plain, extra: more })),
  };
}

/** Versions and revisions are generated as offsets from the current ones, which `resolve.ts` adds. */
export function newCommands(keys: readonly Buffer[]): Arbitrary<Command> {
  const chosen = constantFrom(1n, 2n, 5_000n, -1n, 2n ** 62n).map((id) => ({ lease: leaseOfId(id), id }));
  return oneof(
    { weight: 6, arbitrary: record({ kind: constant("streamChange" as const), name, change, nowMs }) },
    {
      weight: 2,
      arbitrary: record({
        kind: constant("streamUpkeep" as const),
        name,
        version: nat(1),
        seq: nat(12),
        nowMs,
      }),
    },
    {
      weight: 3,
      arbitrary: record({ kind: constant("expire" as const), keys: subarray([...keys, bytes("n")]) }),
    },
    {
      weight: 3,
      arbitrary: record({ kind: constant("leaseGrant" as const), ttlMs: constantFrom(50, 5_000), chosen }),
    },
    record({
      kind: constant("revisionRaise" as const),
      revision: constantFrom(-2, 0, 1, 9, 10 ** 12),
      compact: boolean(),
    }),
    record({
      kind: constant("alarm" as const),
      raise: boolean(),
      member: constantFrom(0n, 2n ** 64n - 1n),
      type: constantFrom(1, 2),
    }),
    constantFrom(1, 2, 100).map((streamsMax) => ({
      kind: "settingsChange" as const,
      settings: { streamsMax },
    })),
  );
}
