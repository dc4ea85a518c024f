import { RaftKvError } from "@raftkv/protocol";
import { isRefused, nearestName, unknownFields, warnOfFields, warnOnce } from "@raftkv/protocol/options";

/**
 * Refuses an argument that is plainly a mistake. With RAFTKV_UNKNOWN_OPTIONS=warn the call goes on, behind a warning.
 * @throws {RaftKvError} INVALID_ARGUMENT.
 */
export function refuseOption(message: string): void {
  if (isRefused({ isMistake: true })) throw new RaftKvError("INVALID_ARGUMENT", message);
  warnOnce([message], () => message);
}

/**
 * Warns once of an option that does not do what it seems to.
 * @throws {RaftKvError} INVALID_ARGUMENT, with RAFTKV_UNKNOWN_OPTIONS=refuse.
 */
export function doubtOption(message: string): void {
  if (isRefused({ isMistake: false })) throw new RaftKvError("INVALID_ARGUMENT", message);
  warnOnce([message], () => message);
}

/**
 * Lets fields pass that may be the program's own, and warns once of each name.
 * @throws {RaftKvError} INVALID_ARGUMENT, with RAFTKV_UNKNOWN_OPTIONS=refuse.
 */
export function passOver(owner: string, fields: readonly string[], advice: (field: string) => string): void {
  const [first] = fields;
  if (first === undefined) return;
  if (isRefused({ isMistake: false }))
    throw new RaftKvError("INVALID_ARGUMENT", `${owner} has no option "${first}": ${advice(first)}`);
  warnOfFields(owner, fields, advice);
}

/** As `passOver`, for all fields of an object that are none of `names`. */
export function passOverOthers(owner: string, given: object, names: readonly string[]): void {
  passOver(owner, unknownFields(given, names), (field) => adviceOn(field, names));
}

export function adviceOn(field: string, names: readonly string[]): string {
  const nearest = nearestName(field, names);
  return nearest === null ? `it has ${names.join(", ")}` : `did you mean "${nearest}"?`;
}
