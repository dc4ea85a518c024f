import { isRefused, nearestName, unknownFields, warnOfFields, warnOnce } from "@raftkv/protocol/options";
import { invalid } from "../base/invalid.js";

/** Throws INVALID_ARGUMENT for a clear mistake. With RAFTKV_UNKNOWN_OPTIONS=warn, it only warns. */
export function refuseOption(message: string): void {
  if (isRefused({ isMistake: true })) throw invalid(message);
  warnOnce([message], () => message);
}

/** Warns once about an option that has no effect. With RAFTKV_UNKNOWN_OPTIONS=refuse, it throws INVALID_ARGUMENT. */
export function warnOfOption(message: string): void {
  if (isRefused({ isMistake: false })) throw invalid(message);
  warnOnce([message], () => message);
}

/**
 * Warns once per unknown field, since it may be the caller's own data. RAFTKV_UNKNOWN_OPTIONS=refuse throws instead.
 */
export function tolerateFields(
  owner: string,
  fields: readonly string[],
  advice: (field: string) => string,
): void {
  const [first] = fields;
  if (first === undefined) return;
  if (isRefused({ isMistake: false })) throw invalid(`${owner} has no option "${first}": ${advice(first)}`);
  warnOfFields(owner, fields, advice);
}

export function tolerateUnknownFields(owner: string, given: object, names: readonly string[]): void {
  tolerateFields(owner, unknownFields(given, names), (field) => adviceOn(field, names));
}

export function adviceOn(field: string, names: readonly string[]): string {
  const nearest = nearestName(field, names);
  return nearest === null ? `it has ${names.join(", ")}` : `did you mean "${nearest}"?`;
}
