import { availableParallelism } from "node:os";
import { option, readOptions } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { DISK_FAULT_NAMES } from "./disk-faults.js";
import { FAULT_NAMES } from "./faults.js";
import { NO_OVERRIDES } from "./parameters.js";
import type { Overrides } from "./parameters.js";

export const OPTIONS = {
  seeds: option.integer("the number of seeds to run", 200, 1, 10_000_000),
  from: option.integer("the first seed", 1, 0),
  seed: option.integer("run one seed; the last line is its trace", null, 0),
  log: option.oneOf("a model of the log (default), or the real log on simulated disks", ["model", "real"]),
  steps: option.integer("override the number of steps before the liveness phase", null, 1, 100_000_000),
  servers: option.integer("override the number of servers", null, 1, 7),
  clients: option.integer("override the number of clients", null, 1, 100),
  actions: option.integer("the most actions that the nemesis takes", null, 0, 1_000_000),
  commands: option.integer("the most membership changes and transfers", null, 0, 1_000_000),
  without: option.list("faults to disable", [], [...FAULT_NAMES, ...DISK_FAULT_NAMES]),
  bail: option.flag("stop at the first seed that fails"),
  jobs: option.integer("threads", availableParallelism(), 1, 64),
  traces: option.flag("print each seed's trace in the format of test/sim/traces.ts"),
  json: option.flag("print the result as JSON"),
  quiet: option.flag("print only failures and the verdict"),
};

export interface Options {
  readonly seeds: { readonly from: number; readonly to: number };
  /** Whether `--seed` selected a single seed. */
  readonly isSingle: boolean;
  readonly overrides: Overrides;
  readonly bail: boolean;
  readonly jobs: number;
  readonly traces: boolean;
  readonly json: boolean;
  readonly quiet: boolean;
}

export function optionsOf(values: Values<typeof OPTIONS>): Options {
  const {
    actions,
    bail,
    clients,
    commands,
    from,
    jobs,
    json,
    log,
    quiet,
    seed,
    seeds,
    servers,
    steps,
    traces,
    without,
  } = values;
  return {
    seeds: seed === null ? { from, to: from + seeds - 1 } : { from: seed, to: seed },
    isSingle: seed !== null,
    overrides: { ...NO_OVERRIDES, steps, servers, clients, actions, commands, without, log: log ?? "model" },
    bail,
    jobs,
    traces,
    json,
    quiet,
  };
}

export const parseOptions = (args: readonly string[]): Options =>
  optionsOf(readOptions(OPTIONS, args).values);

/** Returns the command that replays this run. */
export function replayLine(seed: number, overrides: Overrides): string {
  const parts = [`npm run sim -- --seed ${seed}`];
  if (overrides.log === "real") parts.push("--log real");
  for (const name of ["servers", "clients", "steps", "actions", "commands"] as const) {
    if (overrides[name] !== null) parts.push(`--${name} ${overrides[name]}`);
  }
  if (overrides.without.length > 0) parts.push(`--without ${overrides.without.join(",")}`);
  return parts.join(" ");
}
