// A schema may strip, fill in and convert fields as it reads. A value that is read, changed and written back would then
// lose what the change has not touched, so those parts are put back.
import { isDeepStrictEqual } from "node:util";
import { RaftKvError } from "@raftkv/protocol";
import { decodeJson } from "./schema.js";
import type { Schema } from "./schema.js";

type Fields = Record<string, unknown>;

/** One part of a value: as it is stored, as the change has seen it, as it would be written, and as that would be read. */
type Versions<Part = unknown> = [stored: Part, seen: Part, written: Part, reread: Part];

/** Swaps a written field with `other`, at first the stored one. It `isNeeded` if the schema converts the written one. */
type Repair = { readonly holder: Fields; readonly name: string; other: unknown; readonly isNeeded: boolean };

/**
 * Returns `json`, with what the change has not touched as it is in `stored`. The schema reads the result as it reads
 * `json`, so a field that it has renamed or migrated does not come back. @throws {RaftKvError} INVALID_VALUE.
 */
export function withUntouched(stored: Uint8Array, json: string, schema: Schema): string {
  const written = { value: JSON.parse(json) as unknown };
  const read = (value = written.value) =>
    fieldsOf(schema["~standard"].validate(JSON.parse(JSON.stringify(value))));
  const tryOut = (repairs: readonly Repair[]): boolean => {
    const swap = () =>
      repairs.forEach((it) => ([it.holder[it.name], it.other] = [it.other, it.holder[it.name]]));
    const before = read();
    swap();
    const after = read();
    if (isDeepStrictEqual(after, before)) return true;
    swap();
    // A default such as a random id differs in every reading, which is no fault of the repairs.
    if (after["issues"] || isDeepStrictEqual(read(), before)) return false;
    swap();
    return true;
  };
  const original = { value: decodeJson(stored, null) };
  const seen = read(original.value);
  const reread = read();
  // A converted field may have moved, so it is known by its value. A value that is also stored so is no mistake.
  const [converted, asStored] = [new Map(changedIn(seen, original)), new Map(changedIn(original, seen))];
  for (const [text, name] of changedIn(written, reread))
    if (converted.has(text) && !asStored.has(text)) throw convertsTwice(name);
  let counts: Map<unknown, number> | undefined;
  // A part that has left its place has moved if the value still has as many like it.
  const hasMoved = (text: string) =>
    ((counts ??= tally(seen, -1, tally(written, 1, new Map()))).get(text) ?? -1) >= 0;
  // A migration may have read the value with another schema.
  const repairs = seen["issues"]
    ? []
    : [...repairsIn([original, seen, written, reread], hasMoved, false, true)];
  if (repairs.length === 0) return json;
  // Putting back a converted field would ignore a change that has meant that very number.
  const failed = tryOut(repairs) ? null : repairs.find((repair) => !tryOut([repair]) && repair.isNeeded);
  if (failed) throw convertsTwice(failed.name);
  return JSON.stringify(written.value);
}

/** Yields the JSON and the name of each scalar in `one` that `other` has in another form. Items have their array's name. */
function* changedIn(one: unknown, other: unknown, name = ""): Generator<[unknown, string]> {
  if (typeof one === "object" && one !== null)
    for (const [at, part] of Object.entries(one))
      yield* changedIn(part, fieldsOf(other)[at], Array.isArray(one) ? name : at);
  else if (one !== other && other !== undefined && jsonOf(one) !== jsonOf(other)) yield [jsonOf(one), name];
}

/**
 * @param isGuess whether the written version may be another object than the stored one, which has taken its place.
 * @param isWhole whether the parents hold the whole value, which stays the same record whatever changes in it.
 */
function* repairsIn(
  parents: Versions,
  hasMoved: (text: string) => boolean,
  isGuess: boolean,
  isWhole = false,
): Generator<Repair> {
  const [stored, seen, holder, reread] = parents.map(fieldsOf) as Versions<Fields>;
  const isArray = Array.isArray(stored);
  if (stored !== parents[0] || holder !== parents[2] || isArray !== Array.isArray(holder)) return;
  const pairs = isArray
    ? pairItems([stored, seen, holder, reread])
    : Object.keys({ ...stored, ...holder }).map((name) => [name, name, true] as const);
  for (const [from, name, isSure] of pairs) {
    const field: Versions = [stored[from], seen[from], holder[name], reread[name]];
    const [other, asSeen, asWritten, asReread] = field;
    const [seenText, text] = [jsonOf(asSeen), jsonOf(asWritten)];
    if (jsonOf(other) === text || isDeepStrictEqual(other, asSeen)) continue;
    if (seenText !== text) {
      if (seenText && strips(other, asSeen) && hasMoved(seenText))
        throw refusal(`"${from}" has moved, and would lose what the schema strips`);
      yield* repairsIn(field, hasMoved, isGuess || !isSure || (!isWhole && isReplaced(field)));
    } else if (isGuess && !(from in seen))
      throw refusal(`a changed object or item would lose "${name}": use a schema that keeps unknown fields`);
    else {
      // An item that cannot be put back shows that the schema has sorted its array.
      const isNeeded = isArray || !isDeepStrictEqual(asSeen, asReread);
      // A default is written, unless that would change it.
      if (isNeeded || other !== undefined) yield { holder, name, other, isNeeded };
    }
  }
}

/** Adds `step` to the count of each object's JSON within a value. */
function tally(value: unknown, step: number, counts: Map<unknown, number>): Map<unknown, number> {
  if (!isPlain(value)) return counts;
  const text = jsonOf(value);
  for (const part of Object.values(value)) tally(part, step, counts);
  return counts.set(text, (counts.get(text) ?? 0) + step);
}

/**
 * An object with another `id` must not inherit the old one's hidden fields. Nor must one whose scalars have all changed,
 * such as a new address, unless they are only numbers or booleans, as in a set of counters.
 */
function isReplaced([stored, seen, written]: Versions): boolean {
  const scalars = isPlain(seen) ? Object.entries(seen).filter(([, part]) => typeof part !== "object") : [];
  const changed = scalars.filter(([name, part]) => part !== fieldsOf(written)[name]);
  // An id that the schema has filled in or converted differs from the written one, although nobody has changed it.
  const isNew = (name: string) =>
    name in fieldsOf(stored) && fieldsOf(stored)[name] !== fieldsOf(written)[name];
  if (changed.some(([name]) => /^_?id$/i.test(name) && isNew(name))) return true;
  return (
    changed.length === scalars.length &&
    changed.some(([name, part]) => typeof part === "string" || (/(?:Id|ID|_id)$/.test(name) && isNew(name)))
  );
}

function strips(stored: unknown, seen: unknown): boolean {
  if (!isPlain(stored) || !isPlain(seen)) return false;
  return Object.entries(stored).some(([name, part]) => !(name in seen) || strips(part, seen[name]));
}

/** Pairs each stored item with the written one that is the same, wherever it has moved, and the others by their order. */
function* pairItems([stored, seen, written, reread]: Versions<Fields>): Generator<[string, string, boolean]> {
  if (Array.isArray(seen) && seen.length < Number(stored["length"]))
    throw refusal("a changed array would lose the items that the schema leaves out");
  const free = new Set(Object.keys(written));
  const places = new Map<unknown, string[]>();
  for (const version of [written, reread])
    for (const to of Object.keys(written).reverse()) {
      const text = jsonOf(version[to]);
      if (!places.get(text)?.push(to)) places.set(text, [to]);
    }
  const [changed, paired] = [[] as string[], new Map<unknown, unknown>()];
  for (const from of Object.keys(stored)) {
    const text = jsonOf(seen[from]) ?? from;
    let to = places.get(text)?.pop();
    while (to !== undefined && !free.delete(to)) to = places.get(text)?.pop();
    if (to !== undefined) {
      paired.set(text, stored[from]);
      yield [from, to, true];
    } else if (paired.has(text) && [paired.get(text), stored[from]].some((item) => strips(item, seen[from])))
      throw refusal(
        "an array's items differ only in what the schema strips, so it is unclear which one is to go",
      );
    else changed.push(from);
  }
  const others = [...free];
  for (const [at, from] of changed.entries())
    yield [from, others[Math.min(at, others.length - 1)] ?? "none", false];
}

/** Returns null for what has no JSON form, such as the BigInt that a schema may have made. */
export function jsonOf(value: unknown): string | null | undefined {
  try {
    return JSON.stringify(value);
  } catch {
    return null;
  }
}

const isPlain = (part: unknown): part is Fields =>
  Array.isArray(part) || Object.prototype.toString.call(part) === "[object Object]";
const fieldsOf = (part: unknown) => Object(part) as Fields;
const refusal = (message: string) => new RaftKvError("INVALID_VALUE", message);
const convertsTwice = (name: string) =>
  refusal(`the schema would convert "${name}" twice: return it in its stored form`);
