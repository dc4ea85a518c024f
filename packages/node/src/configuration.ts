/** Exports a node's settings and their parsers. This module loads twenty times faster than the whole node. */
export { exitCodeOf } from "./base/errors.js";
export type { NumericSetting } from "./settings/numeric/numeric-setting.js";
export { NUMERIC_SETTINGS } from "./settings/numeric/table.js";
export type { NumericName, NumericValues } from "./settings/numeric/table.js";
export { MEMBERS_ALLOWED, parseMembers, parseNodeOptions } from "./settings/options.js";
export type { GivenNodeOptions, StartOptions } from "./settings/given-options.js";
export type {
  BackupOptions,
  InitialMember,
  NodeOptions,
  TlsFileName,
  TlsOptions,
} from "./settings/node-options.js";
export type { LogLevel, LogStyle } from "./settings/log-levels.js";
export { SETTINGS } from "./settings/setting-table.js";
export type { Setting } from "./settings/setting-table.js";
export { ConfigurationError, environmentNameOf, flagOf, keyOf } from "./settings/settings.js";
export type { Environment } from "./settings/settings.js";
export type { RawFlagName, RawNodeOptions, RawTextName } from "./settings/sources.js";
