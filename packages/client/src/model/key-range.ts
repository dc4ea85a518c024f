// Converts the keys and ranges that callers pass into byte ranges, and detects misplaced or misspelled fields in them.
import { prefixRange, singleKey } from "@raftkv/base";
import type { KeyRange } from "@raftkv/protocol";
import { invalid } from "../base/invalid.js";
import { isBytes, toBytes } from "../base/bytes.js";
import type { Bytes } from "../base/bytes.js";
import { RANGE_FIELDS, adviceOn } from "../options/option-names.js";
import type { OptionNames } from "../options/option-names.js";

/**
 * A set of keys: either all keys that start with `prefix`, or the keys in [start, end) in byte order. Without `end`,
 * the range has no upper bound. `{ prefix: "" }` matches every key. Together with a prefix, a `start` or `end` that
 * begins with the prefix narrows it.
 */
export type Range<K extends Bytes = Bytes> =
  | { readonly prefix: K }
  | { readonly start: K; readonly end?: Bytes | null };

export interface CheckedRange {
  readonly range: KeyRange;
  /** Whether the range was given as strings, in which case its keys are returned as strings. */
  readonly asText: boolean;
}

/** A route of the catalog can be passed as a range. */
const FIELDS_OF_ROUTES = [...RANGE_FIELDS, "routeId", "groupId", "version"];

/** The calls that change every key of their range. */
const CHANGING_CALLS = ["delete", "del", "undo", "undelete", "revert"];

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
    const prefixKeys = prefixRange(toBytes("key", fields.prefix));
    const start = boundWithin(prefixKeys, "start", fields.start) ?? prefixKeys.start;
    const end = boundWithin(prefixKeys, "end", fields.end) ?? prefixKeys.end;
    return { range: nonEmpty(start, end), asText: typeof fields.prefix === "string" };
  }
  if (fields?.start === undefined) {
    throw invalid("a range is { prefix }, or { start, end }");
  }
  const start = toBytes("key", fields.start);
  const end = fields.end === undefined || fields.end === null ? null : toBytes("key", fields.end);
  return { range: nonEmpty(start, end), asText: typeof fields.start === "string" };
}

function nonEmpty(start: Uint8Array, end: Uint8Array | null): KeyRange {
  if (end === null || Buffer.compare(start, end) < 0) return { start, end };
  throw invalid("the range ends at or before its start");
}

/** Returns a bound that is given beside a prefix, or null if there is none. */
function boundWithin({ start, end }: KeyRange, name: "start" | "end", given: unknown): Uint8Array | null {
  if (given === undefined || given === null) return null;
  const bound = toBytes("key", given);
  const toEnd = end === null ? -1 : Buffer.compare(bound, end);
  if (Buffer.compare(bound, start) >= 0 && (toEnd < 0 || (toEnd === 0 && name === "end"))) return bound;
  throw invalid(
    `a range has a prefix and "${name}" outside it: a bound is a whole key that begins with the prefix`,
  );
}

/** Checks the option names of the method named `call`, and the fields of its range. */
export function checkKeysAndOptions<Options extends object>(
  call: string,
  keys: Bytes | Range,
  names: OptionNames<Options>,
  options: Options,
): void {
  names.check(call, options, keys);
  if (CHANGING_CALLS.includes(call)) refuseUndefinedBound(keys);
  checkRangeFields(keys, (field, value) => {
    // An option inside the range has no effect, unless the same object is also passed as the options.
    if (!names.names.includes(field) || Reflect.get(Object(options), field) === value)
      return names.passes(field);
    throw invalid(`a range has no field "${field}": it belongs in the options of ${call}(), after the range`);
  });
}

/** A bound that is named but undefined comes from an unset variable, and would widen the range. */
export function refuseUndefinedBound(keys: Bytes | Range): void {
  if (typeof keys !== "object" || keys === null || isBytes(keys)) return;
  const bound = ["start", "end"].find((name) => name in keys && Reflect.get(keys, name) === undefined);
  if (bound !== undefined) throw invalid(`the range's "${bound}" is undefined: pass null for no bound`);
}

/** Refuses any other field, because with `edn` for `end` or with a `limit`, the range is wider than the caller meant. */
export function checkRangeFields(
  keys: Bytes | Range,
  isOption?: (field: string, value: unknown) => boolean,
): void {
  if (typeof keys !== "object" || isBytes(keys) || Array.isArray(keys)) return;
  const ownFields = "routeId" in keys ? FIELDS_OF_ROUTES : RANGE_FIELDS;
  for (const field in keys) {
    const value: unknown = Reflect.get(keys, field) ?? null;
    if (value === null || ownFields.includes(field) || isOption?.(field, value) === true) continue;
    throw invalid(`a range has no field "${field}": ${adviceOn(field, RANGE_FIELDS)}`);
  }
}

/** Rejects a key where a range is expected, because `range("user/")` would match one key and not the prefix. */
export function refuseSingleKey(call: string, keys: Bytes | Range): void {
  if (!isBytes(keys)) return;
  const prefix = typeof keys === "string" ? `{ prefix: ${JSON.stringify(keys.slice(0, 60))} }` : "{ prefix }";
  throw invalid(`${call}() takes a range, not a key: did you mean ${prefix}? get() reads one key`);
}
