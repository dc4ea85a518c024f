import { usageError } from "@raftkv/base/command";
import { hasPrefix } from "../input/key-arguments.js";
import { repeatedField } from "../input/repeated-field.js";
import { bytesField } from "../input/byte-text.js";
import { RELATIONS, TARGETS, badTxn } from "./plan.js";
import type { ComparePlan, Keys, OperationPlan, Relation, TxnPlan } from "./plan.js";

// The JSON form of a transaction:
//
//   {"if":   [{"key": "seat/12", "target": "version", "relation": "=", "operand": 0}],
//    "then": [{"op": "put", "key": "seat/12", "value": "alice"}],
//    "else": [{"op": "get", "key": "seat/12"}]}
//
// Binary data goes in `keyBase64`, `valueBase64` and similar fields.

type Fields = Readonly<Record<string, unknown>>;

/** This duplicates the cluster's limit, because a far deeper transaction would overflow the stack on its way there. */
const DEPTH_MAX = 4;
const KEY_FIELDS = ["key", "prefix", "start", "end"].flatMap((name) => [name, `${name}Base64`]);

function fieldsOf(value: unknown, where: string, allowed: readonly string[]): Fields {
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    throw badTxn(where, `${JSON.stringify(value)} is not an object`);
  }
  const unknown = Object.keys(value).filter((name) => !allowed.includes(name));
  if (unknown.length > 0)
    throw badTxn(where, `${unknown.join(", ")} is not a known field: use ${allowed.join(", ")}`);
  return value as Fields;
}

function bytesIn(fields: Fields, name: string, where: string): Buffer | null {
  return bytesField(fields, name, (what) => badTxn(where, `it ${what}`));
}

function required(fields: Fields, name: string, where: string): Buffer {
  const bytes = bytesIn(fields, name, where);
  if (bytes === null) throw badTxn(where, `${name} is missing`);
  return bytes;
}

/** Reads which keys are meant: `key`, `start` with an optional `end`, or `prefix` with optional bounds within it. */
function keysIn(fields: Fields, where: string): Keys {
  const [key, prefix, start, end] = ["key", "prefix", "start", "end"].map((name) =>
    bytesIn(fields, name, where),
  );
  if (prefix && !key && (start || end)) {
    if ([start, end].some((bound) => bound && !hasPrefix(bound, prefix)))
      throw badTxn(where, "beside a prefix, start and end must begin with the prefix");
    return { prefix, ...(start ? { start } : {}), ...(end ? { end } : {}) };
  }
  if ([key, prefix, start].filter(Boolean).length !== 1)
    throw badTxn(where, "give one of key, prefix and start");
  if (start) return end ? { start, end } : { start };
  if (end) throw badTxn(where, "end requires start");
  return key ?? { prefix: prefix as Buffer };
}

function numberIn(fields: Fields, name: string, where: string): number {
  const value = fields[name] ?? 0;
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0) return value;
  throw badTxn(where, `${name} is ${JSON.stringify(value)}, but must be a whole number`);
}

function ttlMsIn(fields: Fields, where: string): number {
  const value = fields["ttlSeconds"] ?? null;
  if (value === null) return 0;
  if (typeof value === "number" && value > 0) return Math.max(1, Math.round(value * 1000));
  throw badTxn(where, `ttlSeconds is ${JSON.stringify(value)}, but must be a number above 0`);
}

function flagIn(fields: Fields, name: string, where: string): boolean {
  const value = fields[name] ?? false;
  if (typeof value === "boolean") return value;
  throw badTxn(where, `${name} is ${JSON.stringify(value)}, but must be true or false`);
}

function oneOf<T extends string>(value: unknown, name: string, allowed: readonly T[], where: string): T {
  const found = allowed.find((candidate) => candidate === value);
  if (found !== undefined) return found;
  throw badTxn(where, `${name} is ${JSON.stringify(value)}, but must be one of ${allowed.join(" ")}`);
}

function compareIn(value: unknown, where: string): ComparePlan {
  const names = [...KEY_FIELDS, "target", "relation", "operand", "operandBase64"];
  const fields = fieldsOf(value, where, names);
  const name = oneOf(fields["target"], "target", Object.keys(TARGETS) as (keyof typeof TARGETS)[], where);
  const relation = oneOf(fields["relation"], "relation", Object.keys(RELATIONS) as Relation[], where);
  const target = TARGETS[name];
  const keys = keysIn(fields, where);
  if (target === "value") return { target, keys, relation, operand: required(fields, "operand", where) };
  if ((fields["operand"] ?? null) === null) throw badTxn(where, "operand is missing");
  if ((fields["operandBase64"] ?? null) !== null)
    throw badTxn(where, "operandBase64 is given, but only a value is compared with bytes");
  return { target, keys, relation, operand: numberIn(fields, "operand", where) };
}

function operationIn(value: unknown, where: string): OperationPlan {
  const op = oneOf(
    (value as Fields | null)?.["op"],
    "op",
    ["put", "get", "del", "incr", "append", "txn"],
    where,
  );
  switch (op) {
    case "put": {
      const names = ["op", "key", "keyBase64", "value", "valueBase64", "lease", "ttlSeconds", "previous"];
      const fields = fieldsOf(value, where, names);
      return {
        op,
        key: required(fields, "key", where),
        value: required(fields, "value", where),
        lease: numberIn(fields, "lease", where),
        ttlMs: ttlMsIn(fields, where),
        previous: flagIn(fields, "previous", where),
      };
    }
    case "incr": {
      const fields = fieldsOf(value, where, ["op", "key", "keyBase64", "by", "ttlSeconds"]);
      const by = fields["by"] ?? 1;
      if (typeof by !== "number" || !Number.isSafeInteger(by))
        throw badTxn(where, `by is ${JSON.stringify(by)}, but must be a whole number`);
      return { op, key: required(fields, "key", where), by, ttlMs: ttlMsIn(fields, where) };
    }
    case "append": {
      const fields = fieldsOf(value, where, ["op", "stream", "records"]);
      const records = listIn(fields, "records", where, (record, at) =>
        required(fieldsOf(record, at, ["body", "bodyBase64"]), "body", at),
      );
      if (records.length === 0) throw badTxn(where, "records is missing, or empty");
      return { op, stream: required(fields, "stream", where).toString(), records };
    }
    case "get": {
      const names = ["op", ...KEY_FIELDS, "limit", "order", "keysOnly", "countOnly"];
      const fields = fieldsOf(value, where, names);
      const order = fields["order"] ?? "ascending";
      return {
        op,
        keys: keysIn(fields, where),
        limit: numberIn(fields, "limit", where),
        order: oneOf(order, "order", ["ascending", "descending"], where),
        keysOnly: flagIn(fields, "keysOnly", where),
        countOnly: flagIn(fields, "countOnly", where),
      };
    }
    case "del": {
      const fields = fieldsOf(value, where, ["op", ...KEY_FIELDS, "previous"]);
      return { op, keys: keysIn(fields, where), previous: flagIn(fields, "previous", where) };
    }
    case "txn":
      // The path has one part for each enclosing transaction.
      if (where.split(".").length >= DEPTH_MAX)
        throw usageError(`transactions are nested more than ${DEPTH_MAX} levels deep`, "INVALID_ARGUMENT");
      return { op, plan: planIn(value, where, ["op"]) };
  }
}

function listIn<T>(
  fields: Fields,
  name: string,
  where: string,
  each: (value: unknown, at: string) => T,
): T[] {
  const value = fields[name] ?? [];
  const path = where === "" ? name : `${where}.${name}`;
  if (!Array.isArray(value)) throw badTxn(path, "expected an array");
  return value.map((item, index) => each(item, `${path}[${index}]`));
}

function planIn(value: unknown, where: string, extraFields: readonly string[] = []): TxnPlan {
  const fields = fieldsOf(value, where === "" ? "at the top level" : where, [
    "if",
    "then",
    "else",
    ...extraFields,
  ]);
  return {
    compares: listIn(fields, "if", where, (compare, at) => compareIn(compare, at)),
    then: listIn(fields, "then", where, (operation, at) => operationIn(operation, at)),
    else: listIn(fields, "else", where, (operation, at) => operationIn(operation, at)),
  };
}

/** @throws {CliError} BAD_INPUT, with the path of the invalid field. */
export function parseTxnJson(text: string): TxnPlan {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw badTxn("as JSON", (error as Error).message);
  }
  const repeated = repeatedField(text);
  if (repeated !== null) throw badTxn("as JSON", `an object has the field ${JSON.stringify(repeated)} twice`);
  return planIn(value, "");
}
