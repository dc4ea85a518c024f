import {
  isRefused,
  misspeltOption,
  mistakenName,
  unknownFields,
  warnOfFields,
} from "@raftkv/protocol/options";
import { ConfigurationError } from "../settings/settings.js";
import type { RawNodeOptions } from "../settings/sources.js";
import { SETTING_NAMES } from "../settings/unknown-settings.js";

export interface TestClusterOptions {
  /** The number of nodes, 3 by default. They are named n1, n2, … */
  readonly nodes?: number | undefined;
  /** The flags of `raftkv node start` for every node, in camel case: `{ tickMs: 5 }`. Logging is off by default. */
  readonly settings?: RawNodeOptions | undefined;
  /** How long to wait for a leader, at startup and in `leader()`. 30 seconds by default. */
  readonly timeoutMs?: number | undefined;
}

const OPTIONS = ["nodes", "settings", "timeoutMs"];
/** The cluster chooses these settings for each node, and ignores them in `settings`. */
const SET_BY_THE_CLUSTER = new Set([
  "name",
  "dataDir",
  "init",
  "initialCluster",
  "listenClient",
  "listenPeer",
]);

/**
 * Validates the options, which may come from untyped JavaScript, and fills in the defaults.
 * @throws {ConfigurationError} if an option or setting is misspelled or has the wrong type.
 * @throws {RangeError} if `nodes` is not a positive integer.
 */
export function readTestClusterOptions(options: TestClusterOptions): {
  nodes: number;
  settings: RawNodeOptions;
  timeoutMs: number;
} {
  checkObject("the argument of startTestCluster", options, "{ nodes: 3 }");
  checkNames("an option of startTestCluster", options, OPTIONS, (name) => {
    const setting = mistakenName(name, SETTING_NAMES);
    const hint = setting === null ? "" : `; a node's setting is given as { settings: { ${setting}: … } }`;
    return `one of ${OPTIONS.join(", ")}${hint}`;
  });
  const nodes = options.nodes ?? 3;
  if (!Number.isInteger(nodes) || nodes < 1) throw new RangeError(`nodes is ${nodes}, but must be 1 or more`);
  const timeoutMs = options.timeoutMs ?? 30_000;
  if (typeof timeoutMs !== "number" || Number.isNaN(timeoutMs) || timeoutMs < 0)
    throw new ConfigurationError("timeoutMs", String(timeoutMs), "a number of milliseconds");
  const given = options.settings ?? {};
  checkObject("settings", given, "{ tickMs: 5 }");
  checkNames(
    "a name in settings",
    given,
    SETTING_NAMES,
    (name) => mistakenName(name, SETTING_NAMES) ?? "a setting of a node, in camel case",
  );
  const isTaken = (name: string): boolean => SETTING_NAMES.includes(name) && !SET_BY_THE_CLUSTER.has(name);
  const overruled = unknownFields(given, []).filter((name) => SET_BY_THE_CLUSTER.has(name));
  warnOfFields("startTestCluster()", overruled, () => "the cluster gives each node its own");
  const settings = Object.fromEntries(Object.entries(given).filter(([name]) => isTaken(name)));
  return { nodes, settings, timeoutMs };
}

function checkObject(what: string, given: unknown, example: string): void {
  if (typeof given !== "object" || given === null || Array.isArray(given))
    throw new ConfigurationError(what, String(given), `an object, as in ${example}`);
}

/** Rejects a misspelled name. Other unknown names only cause a warning, because they may be the caller's own fields. */
function checkNames(
  what: string,
  given: object,
  names: readonly string[],
  allowed: (name: string) => string,
): void {
  const unknown = unknownFields(given, names);
  for (const name of unknown) {
    if (isRefused({ isMistake: misspeltOption(given, name, names) !== null }))
      throw new ConfigurationError(what, name, allowed(name));
  }
  warnOfFields("startTestCluster()", unknown, (name) => `${what} must be ${allowed(name)}`);
}
