// The client and the node share one policy for unknown options. A misspelled option is rejected. Any other field only
// causes a warning, because programs often pass in whole sections of their own configuration.
import { mistakenName } from "./nearest-name.js";

export { mistakenName, nearestName } from "./nearest-name.js";

/** Limits the size of `warned`, because the names in it may come from a program's data. */
const WARNINGS_MAX = 1_000;
const warned = new Set<string>();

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

/**
 * Returns whether an unknown field is an error. By default only a misspelling is an error. RAFTKV_UNKNOWN_OPTIONS=warn
 * tolerates every unknown field, and RAFTKV_UNKNOWN_OPTIONS=refuse tolerates none.
 */
export function isRefused({ isMistake }: { readonly isMistake: boolean }): boolean {
  const mode = process.env["RAFTKV_UNKNOWN_OPTIONS"]?.trim().toLowerCase();
  return isMistake ? mode !== "warn" : mode === "refuse";
}

/** Emits one process warning for the `subjects` that have not been warned about yet. */
export function warnOnce(
  subjects: readonly string[],
  message: (fresh: readonly string[]) => string,
  code = "RAFTKV_UNKNOWN_OPTION",
): void {
  const fresh = subjects.filter((subject) => !warned.has(subject));
  if (fresh.length === 0 || warned.size >= WARNINGS_MAX) return;
  for (const subject of fresh) warned.add(subject);
  process.emitWarning(message(fresh), { code });
}

/** Returns the fields that have a value and are not in `names`. */
export function unknownFields(given: object, names: readonly string[]): string[] {
  return Object.entries(given).flatMap(([field, value]: [string, unknown]) =>
    value === undefined || value === null || names.includes(field) ? [] : [field],
  );
}

/** Warns about ignored fields, once per name and process. `advice` is called with the first field in the warning. */
export function warnOfFields(
  owner: string,
  fields: readonly string[],
  advice: (field: string) => string,
): void {
  warnOnce(fields, (fresh) => {
    const [first = ""] = fresh;
    return `${owner} ignores ${fresh.map((field) => JSON.stringify(field)).join(", ")}: ${advice(first)}`;
  });
}
