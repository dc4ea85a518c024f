// Evaluates a bundle with stand-ins in the place of the outside world.
import { url as inspectorUrl } from "node:inspector";
import { SourceMap, createRequire } from "node:module";
import type { SourceMapPayload } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { compileFunction } from "node:vm";
import type { Simulator, SlowStep, TunableName } from "@raftkv/base";
import type * as ClientLibrary from "@raftkv/client";
import type { NodeParts, RunningNode, parseNodeOptions } from "@raftkv/node";
import type {
  Destination,
  catalogOf,
  recover,
  rejoin,
  replayTo,
  unseal,
  verify,
  withSurvey,
} from "@raftkv/node/internal/light";
import { ROOT } from "./bundle.js";
import type { Bundle } from "./bundle.js";
import { levelFile } from "./modules/level.js";
import { collectDefaultMetrics, random, workerThreads } from "./modules/others.js";
import { GLOBALS, PURE, STAND_INS } from "./modules/seams.js";
import { wait } from "./modules/timers.js";
import { positionChecks } from "./positions.js";
import { runChecks } from "./runs.js";
import type { Bucket } from "./system/bucket.js";
import { currentProcess, runningWorld } from "./system/world.js";

const SCRIPT_NAME = "simulated-product";
/** The share of the steps that are slow on a machine that lags. */
const LAG_CHANCE = 0.4;
/** The packages that depend on the libraries which the node does not. */
const USERS: Readonly<Record<string, string>> = {
  "msgpackr/index-no-eval": "protocol",
  "msgpackr/unpack": "protocol",
  croner: "client",
};

interface Exports<Guest> {
  readonly startNode: (
    options: ReturnType<typeof parseNodeOptions>,
    parts: NodeParts,
  ) => Promise<RunningNode>;
  readonly parseNodeOptions: typeof parseNodeOptions;
  readonly etcdApi: NonNullable<NodeParts["protocols"]>[number];
  /** The exports of `@raftkv/etcd`. That package depends on the kit, so a test has to name the type itself. */
  readonly etcd: unknown;
  readonly client: typeof ClientLibrary;
  /** The client library of a release, if the bundle has one. */
  readonly released?: typeof ClientLibrary;
  readonly backup: {
    readonly Destination: typeof Destination;
    readonly catalogOf: typeof catalogOf;
    readonly replayTo: typeof replayTo;
    readonly verify: typeof verify;
    readonly unseal: typeof unseal;
  };
  readonly recover: typeof recover;
  readonly rejoin: typeof rejoin;
  readonly withSurvey: typeof withSurvey;
  readonly guest: Guest;
}

/** The product as it runs inside a simulation. Its classes are not those that a test imports from the packages. */
export interface Product<Guest = unknown> extends Exports<Guest> {
  readonly simulator: Simulator;
  /** One function for each constant that has small values. It chooses the value from a number in [0, 1). */
  readonly tunables: readonly ((draw: number) => void)[];
  /** Replaces the bundle's positions in a stack trace with those in the source files. */
  locate(stack: string): string;
}

/** How a test's product differs from the real one. */
export interface Tuning {
  /** Other values for some constants. */
  readonly constants?: Readonly<Partial<Record<TunableName, number>>>;
  /** Returns the time that a step takes, in the place of the lag that the machine's fault draws. */
  readonly lagMs?: (step: SlowStep, count: number) => number;
}

/** The simulator has too little data for an entry to take long, so the fault "lag" adds the time. */
function machineLagMs(step: SlowStep): number {
  if (step !== "reading entries" && step !== "applying a change") return 0;
  return random() < LAG_CHANCE ? random() * currentProcess().machine.applyLagMs : 0;
}

/** `shared` holds further modules that the bundle's guest imports from outside, by name. */
export function loadProduct<Guest>(
  { code, map }: Bundle,
  shared: Readonly<Record<string, object>> = {},
  { constants = {}, lagMs = machineLagMs }: Tuning = {},
): Product<Guest> {
  const exports = {} as Exports<Guest>;
  const tunables: ((draw: number) => void)[] = [];
  const modules: Record<string, object> = {
    ...STAND_INS,
    ...shared,
    "node:worker_threads": workerThreads(),
  };
  const require = (name: string): unknown => {
    const user = USERS[name] ?? "node";
    const real = (): object => createRequire(join(ROOT, "packages", user, "package.json"))(name) as object;
    if (name === "prom-client") return { ...real(), collectDefaultMetrics };
    if (PURE.includes(name)) return real();
    if (name in modules) return { ...modules[name] };
    throw new Error(
      `simulated code imports ${name}, for which tests/kit/src/sim/modules/seams.ts has no stand-in`,
    );
  };
  const simulator = {
    random,
    local: <T>(create: () => T): T => currentProcess().local(create),
    bucket: (): Bucket => currentProcess().world.bucket,
    levelFile,
    positions: positionChecks,
    runs: runChecks,
    lag(step: SlowStep, count = 1): Promise<void> | undefined {
      const ms = lagMs(step, count);
      return ms > 0 ? wait(ms) : undefined;
    },
    mark(name: string, isReached = true): void {
      if (isReached) runningWorld()?.mark(name);
    },
    tunable:
      (set: (value: number) => void) =>
      (real: number, small: readonly number[], name?: TunableName): number => {
        // Half of all draws keep the real value.
        if (small.length > 0)
          tunables.push((draw) => set(small[Math.floor(2 * small.length * draw)] ?? real));
        return (name && constants[name]) ?? real;
      },
  };
  const scope = { ...GLOBALS, exports, require, __simulator: simulator };
  // The block lets the bundle declare a name that is also one of the parameters.
  const body = `"use strict"; {${code}\n}${inspectorUrl() === undefined ? "" : mapLink(map)}`;
  compileFunction(body, Object.keys(scope), { filename: SCRIPT_NAME })(...Object.values(scope));
  return { ...exports, simulator, tunables, locate: (stack) => locate(stack, map) };
}

/** Returns the comment through which a debugger finds the sources. */
function mapLink(map: string): string {
  const rooted = JSON.stringify({ ...(JSON.parse(map) as object), sourceRoot: pathToFileURL(ROOT).href });
  return `\n//# sourceMappingURL=data:application/json;base64,${Buffer.from(rooted).toString("base64")}`;
}

function locate(stack: string, map: string): string {
  const positions = new SourceMap(JSON.parse(map) as SourceMapPayload);
  return stack.replaceAll(
    new RegExp(`${SCRIPT_NAME}:(\\d+):(\\d+)`, "g"),
    (all, line: string, column: string) => {
      const entry = positions.findEntry(Number(line) - 1, Number(column) - 1);
      return "originalSource" in entry ? `${entry.originalSource}:${entry.originalLine + 1}` : all;
    },
  );
}
