import { KNOBS } from "../settings/knobs.js";
import { SETTINGS } from "../settings/setting-table.js";
import { ConfigurationError, keyOf } from "../settings/settings.js";
import type { RawNodeOptions } from "../settings/settings.js";

export interface TestClusterOptions {
  /** 3 by default. They are named n1, n2, … */
  readonly nodes?: number;
  /** What every node is told, as behind the flags of `raftkv node start`: `{ tickMs: 5 }`. They log nothing by default. */
  readonly settings?: RawNodeOptions;
  /** How long the start, and everything else that waits for a leader, may take. 30 seconds by default. */
  readonly timeoutMs?: number;
}

const OPTIONS = ["nodes", "settings", "timeoutMs"];
const NODE_SETTINGS = ["config", ...Object.keys(SETTINGS), ...Object.keys(KNOBS)];
/** The cluster gives each node its own, whatever `settings` says. */
const SET_BY_THE_CLUSTER = new Set([
  "name",
  "dataDir",
  "init",
  "initialCluster",
  "listenClient",
  "listenPeer",
]);

/**
 * Checks what a program gave, which no compiler may have seen, and fills in the defaults.
 * @throws {ConfigurationError} names an option or a setting that does not exist, or has the wrong type.
 * @throws {RangeError} `nodes` is not 1 or more.
 */
export function readTestClusterOptions(options: TestClusterOptions): Required<TestClusterOptions> {
  for (const name of namesIn("the argument of startTestCluster", options, "{ nodes: 3 }")) {
    if (OPTIONS.includes(name)) continue;
    const setting = settingLike(name);
    const hint = setting === null ? "" : `; a node's setting is given as { settings: { ${setting}: … } }`;
    throw new ConfigurationError(
      "an option of startTestCluster",
      name,
      `one of ${OPTIONS.join(", ")}${hint}`,
    );
  }
  const nodes = options.nodes ?? 3;
  if (!Number.isInteger(nodes) || nodes < 1) throw new RangeError(`nodes is ${nodes}, but must be 1 or more`);
  const timeoutMs = options.timeoutMs ?? 30_000;
  if (typeof timeoutMs !== "number" || Number.isNaN(timeoutMs) || timeoutMs < 0)
    throw new ConfigurationError("timeoutMs", String(timeoutMs), "a number of milliseconds");
  const given = options.settings ?? {};
  for (const name of namesIn("settings", given, "{ tickMs: 5 }")) {
    if (NODE_SETTINGS.includes(name)) continue;
    const allowed = settingLike(name) ?? `one of ${NODE_SETTINGS.toSorted().join(", ")}`;
    throw new ConfigurationError("a name in settings", name, allowed);
  }
  const settings = Object.fromEntries(
    Object.entries(given).filter(([name]) => !SET_BY_THE_CLUSTER.has(name)),
  );
  return { nodes, settings, timeoutMs };
}

/** A name whose value is `undefined` says nothing, so it does not count. */
function namesIn(what: string, given: unknown, example: string): string[] {
  if (typeof given !== "object" || given === null || Array.isArray(given))
    throw new ConfigurationError(what, String(given), `an object, as in ${example}`);
  return Object.entries(given).flatMap(([name, value]) => (value === undefined ? [] : [name]));
}

/** The setting that `name` means when it is spelled as a flag or a key of the configuration file. */
function settingLike(name: string): string | null {
  const letters = (text: string): string => keyOf(text).replaceAll(/[-_]/g, "");
  return NODE_SETTINGS.find((setting) => letters(setting) === letters(name)) ?? null;
}
