import type * as clientPackage from "@raftkv/client";
import type { Client, Operation, Range, Txn } from "@raftkv/client";
import type { withAll } from "@raftkv/client/internal";
import { usageError } from "@raftkv/base/command";
import type { CliError } from "@raftkv/base/command";

export type Keys = Uint8Array | Range<Uint8Array>;

/** The compare targets, including etcdctl's names for them. */
export const TARGETS = {
  value: "value",
  val: "value",
  version: "version",
  ver: "version",
  createRevision: "createRevision",
  create: "createRevision",
  modRevision: "modRevision",
  mod: "modRevision",
  lease: "lease",
} as const;
export type Target = (typeof TARGETS)[keyof typeof TARGETS];

export const RELATIONS = { "=": "equals", "!=": "notEquals", "<": "lessThan", ">": "greaterThan" } as const;
export type Relation = keyof typeof RELATIONS;

export type ComparePlan =
  | {
      readonly target: "value";
      readonly keys: Keys;
      readonly relation: Relation;
      readonly operand: Uint8Array;
    }
  | {
      readonly target: Exclude<Target, "value">;
      readonly keys: Keys;
      readonly relation: Relation;
      readonly operand: number;
    };

export type OperationPlan =
  | {
      readonly op: "put";
      readonly key: Uint8Array;
      readonly value: Uint8Array;
      readonly lease: number;
      /** The key's lifetime, or 0 if it does not expire. */
      readonly ttlMs: number;
      readonly previous: boolean;
    }
  | { readonly op: "incr"; readonly key: Uint8Array; readonly by: number; readonly ttlMs: number }
  | { readonly op: "append"; readonly stream: string; readonly records: readonly Uint8Array[] }
  | {
      readonly op: "get";
      readonly keys: Keys;
      readonly limit: number;
      readonly order: "ascending" | "descending";
      readonly keysOnly: boolean;
      readonly countOnly: boolean;
    }
  | { readonly op: "del"; readonly keys: Keys; readonly previous: boolean }
  | { readonly op: "txn"; readonly plan: TxnPlan };

/** A transaction as parsed from its text or JSON form. `txnOf` turns it into a client's `Txn`. */
export interface TxnPlan {
  readonly compares: readonly ComparePlan[];
  readonly then: readonly OperationPlan[];
  readonly else: readonly OperationPlan[];
}

/** Creates the error for a malformed transaction. `where` is a line number or a JSON path. */
export function badTxn(where: string, what: string): CliError {
  return usageError(`the transaction on standard input, ${where}: ${what}`, "BAD_INPUT");
}

type ClientPackage = typeof clientPackage & { readonly withAll: typeof withAll };

function compareOf({ compare }: ClientPackage, plan: ComparePlan) {
  const method = RELATIONS[plan.relation];
  const comparable = compare(plan.keys);
  return plan.target === "value"
    ? comparable.value[method](plan.operand)
    : comparable[plan.target][method](plan.operand);
}

function ttlOf({ ttlMs }: { readonly ttlMs: number }): { readonly ttlSeconds?: number } {
  return ttlMs === 0 ? {} : { ttlSeconds: ttlMs / 1000 };
}

function operationOf(library: ClientPackage, plan: OperationPlan): Operation<Uint8Array> | Txn<Uint8Array> {
  switch (plan.op) {
    case "put":
      return library.put(plan.key, plan.value, {
        lease: plan.lease,
        ...ttlOf(plan),
        previous: plan.previous,
      });
    case "incr":
      return library.increment(plan.key, { by: plan.by, ...ttlOf(plan) });
    case "append":
      return library.append(
        plan.stream,
        plan.records.map((body) => ({ body })),
      );
    case "get": {
      const { op: _op, keys, ...options } = plan;
      return library.get(keys, options);
    }
    case "del":
      return library.del(plan.keys, { previous: plan.previous });
    case "txn":
      return fillTxn(library, library.txn<Uint8Array>(), plan.plan);
  }
}

function fillTxn(library: ClientPackage, txn: Txn<Uint8Array>, plan: TxnPlan): Txn<Uint8Array> {
  const compares = plan.compares.map((compare) => compareOf(library, compare));
  const branch = (plans: TxnPlan["then"]) => plans.map((operation) => operationOf(library, operation));
  return library.withAll(txn, compares, branch(plan.then), branch(plan.else));
}

export async function txnOf(client: Client, plan: TxnPlan): Promise<{ readonly txn: Txn<Uint8Array> }> {
  const { withAll } = await import("@raftkv/client/internal");
  const library = { ...(await import("@raftkv/client")), withAll };
  // A Txn has a `then` method, so `await` would mistake it for a promise. Wrapping it in an object prevents that.
  return { txn: fillTxn(library, client.txn<Uint8Array>(), plan) };
}
