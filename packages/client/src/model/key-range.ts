// Converts the keys and ranges that callers pass into byte ranges, and detects misplaced or misspelled fields in them.
// By default `refuseOption` throws INVALID_ARGUMENT, while `warnOfOption` and `tolerateFields` only warn (refusal.ts).
import { prefixRange, singleKey } from "@raftkv/protocol";
import type { KeyRange } from "@raftkv/protocol";
import { misspeltOption, nearestName } from "@raftkv/protocol/options";
import { invalid } from "../base/invalid.js";
import { isBytes, toBytes } from "../base/bytes.js";
import type { Bytes } from "../base/bytes.js";
import { RANGE_FIELDS } from "../options/option-names.js";
import type { OptionNames } from "../options/option-names.js";
import { warnOfOption, tolerateFields, refuseOption } from "../options/refusal.js";
import { selectsPart, whyNotIgnored } from "../options/restricting-fields.js";

/**
 * A set of keys: either all keys that start with `prefix`, or the keys in [start, end) in byte order. Without `end`,
 * the range has no upper bound. `{ prefix: "" }` matches every key. Beside a prefix, a `start` or `end` that begins
 * with the prefix narrows it.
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
    const prefixKeys = prefixRange(toBytes("key", fields.prefix));
    const start = isWithin(prefixKeys, fields.start) ? toBytes("key", fields.start) : prefixKeys.start;
    const end = isWithin(prefixKeys, fields.end) ? toBytes("key", fields.end) : prefixKeys.end;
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

function isWithin({ start, end }: KeyRange, bound: unknown): boolean {
  if (!isBytes(bound)) return false;
  const bytes = Buffer.from(bound);
  return bytes.compare(start) >= 0 && (end === null || bytes.compare(end) < 0);
}

/** Returns the name of a bound that is given beside a prefix and cannot narrow it, or null. */
function strayBound(range: Range): "start" | "end" | null {
  const { prefix, start = null, end = null } = range as { prefix?: unknown; start?: unknown; end?: unknown };
  if (!isBytes(prefix) || (start === null && end === null)) return null;
  const prefixKeys = prefixRange(toBytes("key", prefix));
  if (start !== null && !isWithin(prefixKeys, start)) return "start";
  const isEndOfPrefix = isBytes(end) && prefixKeys.end !== null && Buffer.from(end).equals(prefixKeys.end);
  return end === null || isEndOfPrefix || isWithin(prefixKeys, end) ? null : "end";
}

/**
 * Checks the option names of the method named `call`, and the fields of its range. A field that the call accepts as an
 * option (`names.passes`) is at most misplaced. All other fields go to `checkFields`.
 */
export function checkKeysAndOptions<Options extends object>(
  call: string,
  keys: Bytes | Range,
  names: OptionNames<Options>,
  options: Options,
): void {
  names.check(call, options, keys);
  if (!hasFields(keys)) return;
  const nonOptionFields: string[] = [];
  for (const field in keys) {
    const value: unknown = Reflect.get(keys, field);
    if (!names.passes(field)) {
      nonOptionFields.push(field);
      continue;
    }
    // An option inside the range has no effect, unless the same object is also passed as the options.
    const isMisplacedOption =
      names.names.includes(field) && value !== undefined && Reflect.get(Object(options), field) !== value;
    if (isMisplacedOption)
      warnOfOption(
        `a range has no field "${field}": it belongs in the options of ${call}(), after the range`,
      );
  }
  checkFields(keys, nonOptionFields);
}

export function checkRangeFields(keys: Bytes | Range): void {
  if (hasFields(keys)) checkFields(keys, Object.keys(keys));
}

/**
 * Rejects a deletion or a grant with a restriction that the call does not support, such as `limit`. Ignoring the
 * restriction would affect more keys than the caller meant.
 * @param verb what the call does to the keys, for the message.
 */
export function refuseWiderRange(call: string, verb: string, keys: Bytes | Range, options: object): void {
  if (!hasFields(keys)) return;
  const stray = strayBound(keys);
  if (stray !== null) {
    const message = `${call}() was given a prefix and "${stray}" outside it: a bound is a whole key that begins with the prefix`;
    throw invalid(message);
  }
  refuseRestrictionsInRange(call, verb, keys);
  if (typeof options !== "object" || options === null) return;
  // In a call like `delete(plan.keys, plan)`, the options are the caller's own object, so its fields are tolerated.
  if (!Object.values(options).includes(keys)) refuseRestrictionsInOptions(call, verb, keys, options);
}

/** Refuses a misspelled bound, a condition such as `dryRun`, and a field that selects keys, such as `limit`. */
function refuseRestrictionsInRange(call: string, verb: string, range: Range): void {
  for (const name of Object.keys(range)) {
    if (RANGE_FIELDS.includes(name) || (Reflect.get(range, name) ?? null) === null) continue;
    const intendedName = misspeltOption(range, name, ["start", "end"]);
    const advice =
      intendedName === null ? whyNotIgnored(call, range, name) : `did you mean "${intendedName}"?`;
    if (advice !== null) refuseField(call, name, advice);
    else if (selectsPart(range, name)) refuseField(call, name, `it ${verb} all keys of the range`);
  }
}

/** Refuses an option that selects keys, unless it only repeats what the range says. */
function refuseRestrictionsInOptions(call: string, verb: string, range: Range, options: object): void {
  for (const name of Object.keys(options)) {
    if (!selectsPart(options, name)) continue;
    if (!RANGE_FIELDS.includes(name)) refuseField(call, name, `it ${verb} all keys of the range`);
    else if (!isImpliedByRange(range, options, name))
      refuseField(call, name, "give { prefix } in the place of the key, with start and end beside it");
  }
}

function refuseField(call: string, name: string, advice: string): void {
  refuseOption(`${call}() has no option "${name}": ${advice}`);
}

/**
 * Returns whether a `prefix`, `start` or `end` in the options restricts nothing, because the range has the same one or
 * a longer prefix. The range may have been built from the options, as in `delete({ prefix: query.prefix }, query)`.
 */
function isImpliedByRange(range: Range, options: object, name: string): boolean {
  const inRange: unknown = Reflect.get(range, name);
  const inOptions: unknown = Reflect.get(options, name);
  if (inRange === inOptions) return true;
  return name === "prefix" && isBytes(inOptions) && isWithin(prefixRange(Buffer.from(inOptions)), inRange);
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
  if (strayBound(range) !== null)
    warnOfOption("beside a prefix, start and end are ignored unless they begin with the prefix");
  const hasUpperBound = "prefix" in range || "end" in range;
  const unrelatedFields: string[] = [];
  for (const field of fields) {
    if (RANGE_FIELDS.includes(field) || !has(field)) continue;
    if (hasUpperBound || misspeltOption(range, field, RANGE_FIELDS) === null) unrelatedFields.push(field);
    else refuseOption(`a range has no field "${field}": ${adviceOnRange(field)}`);
  }
  tolerateFields("a range", unrelatedFields, adviceOnRange);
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
