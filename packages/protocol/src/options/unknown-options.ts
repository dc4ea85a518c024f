// The client and the node refuse an option that they do not know. These functions find it, and what was meant.
import { mistakenName } from "./nearest-name.js";

export { mistakenName, nearestName } from "./nearest-name.js";

/** The options that take an object. An unknown field that holds an object is not a misspelling of any other option. */
const TAKE_OBJECTS: ReadonlySet<string> = new Set(["tls", "headers", "from", "end", "settings"]);

/** Returns the option that `field` was clearly meant to be, or null if the field may be the program's own. */
export function misspeltOption(given: object, field: string, names: readonly string[]): string | null {
  const meant = mistakenName(field, names);
  // If the real option is also given, the field is not a misspelling of it.
  if (meant === null || Reflect.get(given, meant) !== undefined) return null;
  const value: unknown = Reflect.get(given, field);
  // Each vm context has its own Object, so a plain object is recognized by its constructor's name.
  const isSection = typeof value === "object" && value?.constructor?.name === "Object";
  return isSection && !TAKE_OBJECTS.has(meant) ? null : meant;
}

/** Returns the fields that have a value and are not in `names`. */
export function unknownFields(given: object, names: readonly string[]): string[] {
  return Object.entries(given).flatMap(([field, value]: [string, unknown]) =>
    value === undefined || value === null || names.includes(field) ? [] : [field],
  );
}
