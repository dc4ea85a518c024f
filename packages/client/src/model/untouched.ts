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
  // A migration may have read the value with another schema.
  const repairs = seen["issues"] ? [] : [...repairsIn([original, seen, written, read()], false)];
  if (repairs.length === 0) return json;
  // Putting back a converted field would ignore a change that has meant that very number.
  const failed = tryOut(repairs) ? null : repairs.find((repair) => !tryOut([repair]) && repair.isNeeded);
  if (failed) throw refusal(`the schema would convert "${failed.name}" twice: return it in its stored form`);
  return JSON.stringify(written.value);
}

/** @param isGuess whether the stored and the written version may be different items of an array. */
function* repairsIn(parents: Versions, isGuess: boolean): Generator<Repair> {
  const [stored, seen, holder, reread] = parents.map(fieldsOf) as Versions<Fields>;
  if (stored !== parents[0] || holder !== parents[2] || Array.isArray(stored) !== Array.isArray(holder))
    return;
  const pairs = Array.isArray(stored)
    ? pairItems([stored, seen, holder, reread])
    : Object.keys({ ...stored, ...holder }).map((name) => [name, name, true] as const);
  for (const [from, name, isSure] of pairs) {
    const field: Versions = [stored[from], seen[from], holder[name], reread[name]];
    const [other, asSeen, asWritten, asReread] = field;
    const text = jsonOf(asWritten);
    if (jsonOf(other) === text) continue;
    if (jsonOf(asSeen) !== text) yield* repairsIn(field, isGuess || !isSure);
    else if (isGuess && !(from in seen))
      throw refusal(`a changed array's item would lose "${name}": use a schema that keeps unknown fields`);
    else {
      const isNeeded = !isDeepStrictEqual(asSeen, asReread);
      // A default is written, unless that would change it.
      if (isNeeded || other !== undefined) yield { holder, name, other, isNeeded };
    }
  }
}

/** Pairs each stored item with the written one that is the same, wherever it has moved, and the others by their order. */
function* pairItems([stored, seen, written, reread]: Versions<Fields>): Generator<[string, string, boolean]> {
  const [changed, free, texts] = [[] as string[], Object.keys(written), Object.values(written).map(jsonOf)];
  for (const from of Object.keys(stored)) {
    const text = jsonOf(seen[from]) ?? "";
    let at = free.findIndex((to) => from in seen && isDeepStrictEqual(seen[from], reread[to]));
    if (at < 0) at = free.findIndex((to) => texts[Number(to)] === text);
    if (at < 0) changed.push(from);
    else yield [from, free.splice(at, 1)[0] as string, true];
  }
  for (const [at, from] of free.length > 0 ? changed.entries() : [])
    yield [from, free[Math.min(at, free.length - 1)] as string, false];
}

/** Returns null for what has no JSON form, such as the BigInt that a schema may have made. */
export function jsonOf(value: unknown): string | null | undefined {
  try {
    return JSON.stringify(value);
  } catch {
    return null;
  }
}

const fieldsOf = (part: unknown) => Object(part) as Fields;
const refusal = (message: string) => new RaftKvError("INVALID_VALUE", message);
