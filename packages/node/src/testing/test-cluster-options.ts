import { mistakenName, unknownFields } from "@raftkv/protocol/options";
import { ConfigurationError } from "../settings/settings.js";
import type { RawNodeOptions } from "../settings/sources.js";
import { SETTING_NAMES } from "../settings/unknown-settings.js";

/** The options of `startTestCluster` and `startLinkedCluster`. */
export interface TestClusterOptions {
  /** The number of nodes, 3 by default. They are named n1, n2, … */
  readonly nodes?: number | undefined;
  /** The flags of `raftkv node start` for every node, in camel case: `{ tickMs: 5 }`. Logging is off by default. */
  readonly settings?: RawNodeOptions | undefined;
  /** How long to wait for a leader, at startup and in `leader()`. 30 seconds by default. */
  readonly timeoutMs?: number | undefined;
}

const OPTIONS = ["nodes", "settings", "timeoutMs"];
/** The cluster chooses these settings for each node, and refuses them in `settings`. */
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
 * @throws {ConfigurationError} if an option or setting is unknown or has the wrong type.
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
  const names = SETTING_NAMES.filter((name) => !SET_BY_THE_CLUSTER.has(name));
  checkNames("a name in settings", given, names, (name) =>
    SET_BY_THE_CLUSTER.has(name)
      ? "left out, because the cluster gives each node its own"
      : (mistakenName(name, names) ?? "a setting of a node, in camel case"),
  );
  const settings = Object.fromEntries(Object.entries(given).filter(([name]) => names.includes(name)));
  return { nodes, settings, timeoutMs };
}

function checkObject(what: string, given: unknown, example: string): void {
  if (typeof given !== "object" || given === null || Array.isArray(given))
    throw new ConfigurationError(what, String(given), `an object, as in ${example}`);
}

function checkNames(
  what: string,
  given: object,
  names: readonly string[],
  allowed: (name: string) => string,
): void {
  const [name] = unknownFields(given, names);
  if (name !== undefined) throw new ConfigurationError(what, name, allowed(name));
}
