import { allowedValues, parseNumeric } from "./numeric/numeric-setting.js";
import { AUTO_DEFAULTS, NUMERIC_SETTINGS } from "./numeric/table.js";
import type { NumericName, NumericValues } from "./numeric/table.js";
import { defaultOf } from "./limits/memory-limit.js";
import type { NodeOptions } from "./node-options.js";
import { ConfigurationError } from "./settings.js";
import { SETTING_NAMES, refuseUnknown } from "./unknown-settings.js";

/** A node's options as a program passes them. A numeric setting that is left out gets its default. */
export interface GivenNodeOptions extends Omit<NodeOptions, NumericName>, Partial<NumericValues> {}

/** The options of `startNode` and `runNode`. A time may also be a text with a unit, such as `"1h"`. */
export type StartOptions = {
  readonly [name in keyof GivenNodeOptions]:
    | GivenNodeOptions[name]
    | (name extends `${string}Ms` | `${string}Seconds` ? string : never);
};

/** `parseNodeOptions` turns these settings into `start` and the certificates, so a node does not read them itself. */
const PARSED_AWAY = /^(?:config|init|join|clientCertAuth|(?!cluster|backup).+File)$/;
const OPTION_NAMES = [
  ...SETTING_NAMES.filter((name) => !PARSED_AWAY.test(name)),
  "start",
  "isHeartbeatGiven",
  "isBackupKeepGiven",
  "hasDefaultBandwidth",
  "unsetLogTail",
  "clientCertificates",
  "peerCertificates",
];

/** Fills in the defaults of missing settings, and refuses unknown fields. */
export function withDefaults(given: StartOptions): NodeOptions {
  refuseUnknown("startNode()", given, OPTION_NAMES);
  const names = Object.keys(NUMERIC_SETTINGS) as NumericName[];
  const defaults = given.auto === true ? AUTO_DEFAULTS : {};
  const memoryBytes = memoryBytesOf(given);
  const numbers = Object.fromEntries(
    names.map((name) => [
      name,
      numberOf(name, given[name]) ?? defaults[name] ?? defaultOf(name, memoryBytes),
    ]),
  );
  return {
    isHeartbeatGiven: given.heartbeatMs !== undefined,
    isBackupKeepGiven: given.backupKeepMs !== undefined,
    ...given,
    ...(numbers as NumericValues),
  };
}

export function memoryBytesOf(given: StartOptions): number {
  return numberOf("memoryBytes", given.memoryBytes) ?? 0;
}

/** @throws {ConfigurationError} if the setting is given as a text that is malformed or out of range. */
function numberOf(name: NumericName, given: number | string | undefined): number | undefined {
  if (typeof given !== "string") return given;
  const numeric = NUMERIC_SETTINGS[name];
  // A number is taken unchecked, even if it comes as a text.
  if (!Number.isNaN(Number(given))) return Number(given);
  const value = parseNumeric(numeric, given);
  if (value === null) throw new ConfigurationError(name, given, allowedValues(numeric));
  return value;
}
