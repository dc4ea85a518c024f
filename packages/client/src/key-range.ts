import { RaftKvError, prefixRange, singleKey } from "@raftkv/protocol";
import type { KeyRange } from "@raftkv/protocol";
import { isBytes, toBytes } from "./bytes.js";
import type { Bytes } from "./bytes.js";
import { nearestName } from "./options/nearest-name.js";
import { RANGE_FIELDS } from "./options/option-names.js";
import type { OptionNames } from "./options/option-names.js";
import { refuseOption } from "./options/refusal.js";

/**
 * Several keys: those that begin with `prefix`, or those in [start, end) in byte order; without an `end`, all from
 * `start` on. `{ prefix: "" }` is every key.
 */
export type Range<K extends Bytes = Bytes> =
  | { readonly prefix: K }
  | { readonly start: K; readonly end?: Bytes | null };

/** A range as it was checked. */
export interface CheckedRange {
  readonly range: KeyRange;
  /** It was given as text, and so its keys come back as text. */
  readonly asText: boolean;
}

/** Copies a range for work that outlasts the call, since the caller may reuse its arrays by then. */
export function ownRange({ start, end }: KeyRange): KeyRange {
  return { start: new Uint8Array(start), end: end === null ? null : new Uint8Array(end) };
}

/** @throws {RaftKvError} INVALID_ARGUMENT. */
export function toKeyRange(given: Bytes | Range): CheckedRange {
  if (isBytes(given)) {
    return { range: singleKey(toBytes("key", given)), asText: typeof given === "string" };
  }
  // JavaScript can pass anything here.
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

/**
 * Checks the names in the two arguments of a call that takes a key or a range.
 * @throws {RaftKvError} INVALID_ARGUMENT.
 */
export function checkKeysAndOptions<Options extends object>(
  call: string,
  keys: Bytes | Range,
  names: OptionNames<Options>,
  options: Options,
): void {
  names.check(call, options, keys);
  if (!hasFields(keys)) return;
  for (const field in keys) {
    const value: unknown = Reflect.get(keys, field);
    if (!names.names.includes(field)) {
      if (!names.passes(field)) checkField(keys, field);
    } else if (value !== undefined && Reflect.get(Object(options), field) !== value) {
      // An option in the range does nothing, unless one object describes the query and is given as both.
      const message = `a range has no field "${field}": it belongs in the options of ${call}(), behind the range`;
      refuseOption(message);
    }
  }
}

/** Checks the names in a range of a call without options. @throws {RaftKvError} INVALID_ARGUMENT. */
export function checkRangeFields(keys: Bytes | Range): void {
  if (hasFields(keys)) for (const field in keys) checkField(keys, field);
}

function hasFields(keys: Bytes | Range): keys is Range {
  return typeof keys === "object" && !isBytes(keys) && !Array.isArray(keys);
}

/**
 * A whole range may have fields for other purposes, as a route of the catalog has. In a range without an end, an unknown
 * field is probably meant as its end, and the range would silently go on to the last key.
 */
function checkField(range: Range, field: string): void {
  const value: unknown = Reflect.get(range, field);
  if (RANGE_FIELDS.includes(field) || value === undefined || value === null) return;
  const isWhole = "prefix" in range || "end" in range;
  if (isWhole && field !== "limit") return;
  const nearest = nearestName(field, RANGE_FIELDS);
  const advice = nearest === null ? "it is { prefix }, or { start, end }" : `did you mean "${nearest}"?`;
  refuseOption(`a range has no field "${field}": ${advice}`);
}

/** Refuses a key where a range is wanted: `range("user/")` would find one key, not those below it. */
export function refuseSingleKey(call: string, keys: Bytes | Range): void {
  if (!isBytes(keys)) return;
  const prefix = typeof keys === "string" ? `{ prefix: ${JSON.stringify(keys.slice(0, 60))} }` : "{ prefix }";
  const message = `${call}() takes a range, not a key: did you mean ${prefix}? get() reads one key`;
  refuseOption(message);
}
