import { knobAllowed, parseKnob } from "./knobs/knob.js";
import { AUTO_DEFAULTS, KNOBS } from "./knobs/knobs.js";
import type { KnobName, KnobValues } from "./knobs/knobs.js";
import { defaultOf } from "./memory-limit.js";
import type { NodeOptions } from "./node-options.js";
import { ConfigurationError } from "./settings.js";
import { SETTING_NAMES, refuseUnknown } from "./unknown-settings.js";

/** The options that a program passes. A numeric setting ("knob") that is left out gets its default. */
interface GivenNodeOptions extends Omit<NodeOptions, KnobName>, Partial<KnobValues> {}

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

/** Fills in the defaults of missing knobs, and refuses unknown fields. */
export function withDefaults(given: StartOptions): NodeOptions {
  refuseUnknown("startNode()", given, OPTION_NAMES);
  const names = Object.keys(KNOBS) as KnobName[];
  const defaults = given.auto === true ? AUTO_DEFAULTS : {};
  const memoryBytes = memoryBytesOf(given);
  const knobs = Object.fromEntries(
    names.map((name) => [
      name,
      numberOf(name, given[name]) ?? defaults[name] ?? defaultOf(name, memoryBytes),
    ]),
  );
  return {
    isHeartbeatGiven: given.heartbeatMs !== undefined,
    isBackupKeepGiven: given.backupKeepMs !== undefined,
    ...given,
    ...(knobs as KnobValues),
  };
}

export function memoryBytesOf(given: StartOptions): number {
  return numberOf("memoryBytes", given.memoryBytes) ?? 0;
}

/** @throws {ConfigurationError} if the knob is given as a text that is malformed or out of range. */
function numberOf(name: KnobName, given: number | string | undefined): number | undefined {
  if (typeof given !== "string") return given;
  const knob = KNOBS[name];
  // A number is taken unchecked, even if it comes as a text.
  if (!Number.isNaN(Number(given))) return Number(given);
  const value = parseKnob(knob, given);
  if (value === null) throw new ConfigurationError(name, given, knobAllowed(knob));
  return value;
}
