import { RaftKvError, prefixRange, singleKey } from "@raftkv/protocol";
import type { KeyRange } from "@raftkv/protocol";
import { misspeltOption, nearestName } from "@raftkv/protocol/options";
import { isBytes, toBytes } from "./bytes.js";
import type { Bytes } from "./bytes.js";
import { RANGE_FIELDS } from "./options/option-names.js";
import type { OptionNames } from "./options/option-names.js";
import { warnOfOption, tolerateFields, refuseOption } from "./options/refusal.js";

/**
 * A set of keys: either all keys that start with `prefix`, or the keys in [start, end) in byte order. Without `end`,
 * the range has no upper bound. `{ prefix: "" }` matches every key.
 */
export type Range<K extends Bytes = Bytes> =
  | { readonly prefix: K }
  | { readonly start: K; readonly end?: Bytes | null };

export interface CheckedRange {
  readonly range: KeyRange;
  /** Whether the range was given as strings, in which case its keys are returned as strings. */
  readonly asText: boolean;
}

/** Copies a range, because the caller may reuse its arrays after the call returns. */
export function ownRange({ start, end }: KeyRange): KeyRange {
  return { start: new Uint8Array(start), end: end === null ? null : new Uint8Array(end) };
}

export function toKeyRange(given: Bytes | Range): CheckedRange {
  if (isBytes(given)) {
    return { range: singleKey(toBytes("key", given)), asText: typeof given === "string" };
  }
  const fields = given as { prefix?: unknown; start?: unknown; end?: unknown } | null | undefined;
  if (fields?.prefix !== undefined) {
    const range = prefixRange(toBytes("key", fields.prefix));
    return { range, asText: typeof fields.prefix === "string" };
  }
  if (fields?.start === undefined) {
    throw new RaftKvError("INVALID_ARGUMENT", "a range is { prefix }, or { start, end }");
  }
  const start = toBytes("key", fields.start);
  const end = fields.end === undefined || fields.end === null ? null : toBytes("key", fields.end);
  if (end !== null && Buffer.compare(start, end) >= 0) {
    throw new RaftKvError("INVALID_ARGUMENT", "the range ends at or before its start");
  }
  return { range: { start, end }, asText: typeof fields.start === "string" };
}

export function checkKeysAndOptions<Options extends object>(
  call: string,
  keys: Bytes | Range,
  names: OptionNames<Options>,
  options: Options,
): void {
  names.check(call, options, keys);
  if (!hasFields(keys)) return;
  const others: string[] = [];
  for (const field in keys) {
    const value: unknown = Reflect.get(keys, field);
    if (!names.passes(field)) others.push(field);
    else if (
      names.names.includes(field) &&
      value !== undefined &&
      Reflect.get(Object(options), field) !== value
    ) {
      // An option inside the range has no effect, unless the same object is also passed as the options.
      warnOfOption(
        `a range has no field "${field}": it belongs in the options of ${call}(), after the range`,
      );
    }
  }
  checkFields(keys, others);
}

export function checkRangeFields(keys: Bytes | Range): void {
  if (hasFields(keys)) checkFields(keys, Object.keys(keys));
}

/** Rejects `limit`, which a range deletion does not support. Ignoring it would delete the whole range. */
export function refuseLimitedDeletion(call: string, keys: Bytes | Range, options: object): void {
  if (!hasFields(keys)) return;
  const hasLimit = (given: object): boolean => typeof Reflect.get(Object(given), "limit") === "number";
  // In a call like `delete(plan.keys, plan)`, the options are the caller's own object, so its `limit` is tolerated.
  if (hasLimit(keys) || (hasLimit(options) && !Object.values(options).includes(keys)))
    refuseOption(`${call}() has no option "limit": it deletes all keys of the range`);
}

function hasFields(keys: Bytes | Range): keys is Range {
  return typeof keys === "object" && keys !== null && !isBytes(keys) && !Array.isArray(keys);
}

/**
 * Checks the fields of a range other than `prefix`, `start` and `end`. Unrelated fields are tolerated, so that a route
 * from the catalog can be passed as a range. A misspelled field is rejected: with `edn` for `end`, the range would have
 * no upper bound.
 */
function checkFields(range: Range, fields: readonly string[]): void {
  const has = (field: string): boolean => (Reflect.get(range, field) ?? null) !== null;
  if (has("prefix") && (has("start") || has("end")))
    warnOfOption("a range is { prefix }, or { start, end }: beside a prefix, start and end are ignored");
  const isWhole = "prefix" in range || "end" in range;
  const own: string[] = [];
  for (const field of fields) {
    if (RANGE_FIELDS.includes(field) || !has(field)) continue;
    if (isWhole || misspeltOption(range, field, RANGE_FIELDS) === null) own.push(field);
    else refuseOption(`a range has no field "${field}": ${adviceOnRange(field)}`);
  }
  tolerateFields("a range", own, adviceOnRange);
}

function adviceOnRange(field: string): string {
  const nearest = nearestName(field, RANGE_FIELDS);
  return nearest === null ? "it is { prefix }, or { start, end }" : `did you mean "${nearest}"?`;
}

/** Rejects a key where a range is expected, because `range("user/")` would match one key and not the prefix. */
export function refuseSingleKey(call: string, keys: Bytes | Range): void {
  if (!isBytes(keys)) return;
  const prefix = typeof keys === "string" ? `{ prefix: ${JSON.stringify(keys.slice(0, 60))} }` : "{ prefix }";
  const message = `${call}() takes a range, not a key: did you mean ${prefix}? get() reads one key`;
  refuseOption(message);
}
