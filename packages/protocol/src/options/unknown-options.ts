// The client and the node treat a field that is none of their options alike: a misspelt option is refused, and any other
// field passes with a warning, since programs hand whole sections of their own configuration to a call.
import { mistakenName } from "./nearest-name.js";

export { mistakenName, nearestName } from "./nearest-name.js";

/** Names may come from a program's data, so the memory of warnings has a limit. */
const WARNINGS_MAX = 1_000;
const warned = new Set<string>();

/** These options take an object. Under a name that resembles another option, an object is a section of the program's own. */
const TAKE_OBJECTS: ReadonlySet<string> = new Set(["tls", "headers", "from", "end", "settings"]);

/** Gives the option for which a field of `given` plainly stands; null if it may be the program's own. */
export function misspeltOption(given: object, field: string, names: readonly string[]): string | null {
  const meant = mistakenName(field, names);
  // A program that also gives the real option has not misspelt it.
  if (meant === null || Reflect.get(given, meant) !== undefined) return null;
  const value: unknown = Reflect.get(given, field);
  // Each vm context has its own Object, so a plain object is known by the name of its class.
  const isSection = typeof value === "object" && value?.constructor?.name === "Object";
  return isSection && !TAKE_OBJECTS.has(meant) ? null : meant;
}

/** Whether a call is to be refused for such a field. RAFTKV_UNKNOWN_OPTIONS overrules the default either way. */
export function isRefused({ isMistake }: { readonly isMistake: boolean }): boolean {
  const mode = process.env["RAFTKV_UNKNOWN_OPTIONS"]?.trim().toLowerCase();
  return isMistake ? mode !== "warn" : mode === "refuse";
}

/** Emits one process warning for those of `subjects` that no warning has named yet. */
export function warnOnce(subjects: readonly string[], message: (fresh: readonly string[]) => string): void {
  const fresh = subjects.filter((subject) => !warned.has(subject));
  if (fresh.length === 0 || warned.size >= WARNINGS_MAX) return;
  for (const subject of fresh) warned.add(subject);
  process.emitWarning(message(fresh), { code: "RAFTKV_UNKNOWN_OPTION" });
}

/** Gives the fields that have a value and are none of `names`. */
export function unknownFields(given: object, names: readonly string[]): string[] {
  return Object.entries(given).flatMap(([field, value]: [string, unknown]) =>
    value === undefined || value === null || names.includes(field) ? [] : [field],
  );
}

/** Warns, once for each name in a process, of fields that do nothing. @param advice is given the first of them. */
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
