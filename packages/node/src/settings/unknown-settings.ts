import { nearestName, unknownFields, warnOfFields } from "@raftkv/protocol/options";
import { KNOBS } from "./knobs.js";
import { SETTINGS } from "./setting-table.js";

/** The names under which a program gives settings, as in `RawNodeOptions`. */
export const SETTING_NAMES = ["config", ...Object.keys(SETTINGS), ...Object.keys(KNOBS)];

/** Warns once of each field that is none of `names`. Both releases took such fields here, so none is refused. */
export function warnOfUnknown(owner: string, given: object, names: readonly string[]): void {
  warnOfFields(owner, unknownFields(given, names), (field) => {
    const nearest = nearestName(field, names);
    return nearest === null ? "there is no such option" : `did you mean "${nearest}"?`;
  });
}
