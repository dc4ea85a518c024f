import { nearestName, unknownFields } from "@raftkv/protocol/options";
import { NUMERIC_SETTINGS } from "./numeric/table.js";
import { SETTINGS } from "./setting-table.js";
import { ConfigurationError } from "./settings.js";

export const SETTING_NAMES = ["config", ...Object.keys(SETTINGS), ...Object.keys(NUMERIC_SETTINGS)];

/** Refuses an unknown field, because a misspelled setting may be one that protects the node. */
export function refuseUnknown(owner: string, given: object, names: readonly string[]): void {
  const [field] = unknownFields(given, names);
  if (field === undefined) return;
  const allowed = nearestName(field, names) ?? "one of its documented names, in camel case";
  throw new ConfigurationError(`an option of ${owner}`, field, allowed);
}
