/** Exports a node's settings and their parsers. This module loads twenty times faster than the whole node. */
export { exitCodeOf } from "./base/errors.js";
export type { NumericSetting } from "./settings/numeric/numeric-setting.js";
export { NUMERIC_SETTINGS } from "./settings/numeric/table.js";
export type { NumericName } from "./settings/numeric/table.js";
export { MEMBERS_ALLOWED, parseMembers, parseNodeOptions } from "./settings/options.js";
export type { StartOptions } from "./settings/given-options.js";
export type { InitialMember, NodeOptions } from "./settings/node-options.js";
export { SETTINGS } from "./settings/setting-table.js";
export type { Setting } from "./settings/setting-table.js";
export { ConfigurationError, environmentNameOf, flagOf, keyOf } from "./settings/settings.js";
export type { RawNodeOptions } from "./settings/sources.js";
