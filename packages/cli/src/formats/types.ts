// A key has no type, so a file is written with the types that its values suggest. Where the released file had others,
// its object gets one more key, whose value is a JSON object of the names and their types.
import { TYPES_KEY } from "@raftkv/client/internal";
import { parseJson } from "./json.js";
import { isFolder, valueOf } from "./tree.js";
import type { OnMember, Tree } from "./tree.js";
import { isTyped } from "./write.js";

/**
 * "text" is in quotes, and "bare" is not. "empty" is bare only while it has no value, since a password may follow. "name" only says that the slashes belong to the name. A list has the positions
 * of its scalars that are bare in YAML, though they are stored in quotes.
 */
export type Type = "text" | "bare" | "empty" | "name" | readonly number[];

/** The members of objects by their paths. A null type is the one that the value suggests. */
export type Types = Map<string, { readonly name: string; readonly type: Type | null }>;

function typeOf(tree: Tree): Type | null {
  const bare: number[] = [];
  let count = 0;
  const value = valueOf(tree, ({ json }) => {
    if (json === null) bare.push(count);
    count += 1;
  });
  const looksTyped = isTyped(value, parseJson);
  if (!("text" in tree)) return bare.length === 0 && looksTyped ? null : bare;
  const isText = tree.kind === "string" && tree.json === undefined;
  if (isText) return looksTyped ? "text" : null;
  if (value === "") return "empty";
  return looksTyped ? null : "bare";
}

export function collecting(types: Types, prefix: string): OnMember {
  return ({ isSplit, name, path, tree }) =>
    void types.set(prefix + path, {
      name,
      type: (isFolder(tree) ? null : typeOf(tree)) ?? (isSplit ? "name" : null),
    });
}

/** Reads the types among some keys. Those that somebody has damaged are guessed again. */
export function typesIn(keys: Iterable<readonly [path: string, value: string]>): Types {
  const types: Types = new Map();
  for (const [path, value] of keys) {
    if (!path.endsWith(TYPES_KEY)) continue;
    try {
      for (const [name, type] of Object.entries(JSON.parse(value) as Record<string, Type>))
        types.set(path.slice(0, -TYPES_KEY.length) + name, { name, type });
    } catch {}
  }
  return types;
}

/** Returns the keys that store the types. The names are sorted, so that the order of a file changes nothing. */
export function keysOfTypes(types: Types): [path: string, value: string][] {
  const folders = new Map<string, [string, Type][]>();
  for (const [path, { name, type }] of [...types].sort(([one], [other]) => (one < other ? -1 : 1))) {
    const key = path.slice(0, path.length - name.length) + TYPES_KEY;
    const members = folders.get(key) ?? [];
    if (type !== null && members.push([name, type]) === 1) folders.set(key, members);
  }
  return [...folders].map(([key, members]) => [key, JSON.stringify(Object.fromEntries(members))]);
}
