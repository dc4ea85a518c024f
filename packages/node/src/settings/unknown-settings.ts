import { nearestName, unknownFields, warnOfFields } from "@raftkv/protocol/options";
import { KNOBS } from "./knobs/knobs.js";
import { SETTINGS } from "./setting-table.js";

export const SETTING_NAMES = ["config", ...Object.keys(SETTINGS), ...Object.keys(KNOBS)];

/** Warns once about each unknown field. Unknown fields cannot be an error, because 0.1.0 and 0.2.0 accept them. */
export function warnOfUnknown(owner: string, given: object, names: readonly string[]): void {
  warnOfFields(owner, unknownFields(given, names), (field) => {
    const nearest = nearestName(field, names);
    return nearest === null ? "there is no such option" : `did you mean "${nearest}"?`;
  });
}
