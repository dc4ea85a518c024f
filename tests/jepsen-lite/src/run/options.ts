import type { Argv } from "yargs";
import { ProgramError } from "@raftkv/kit";
import { CONTROLS } from "@raftkv/kit/harness/patches";
import type { Control } from "@raftkv/kit/harness/patches";
import { parseFsmSyncMode } from "@raftkv/store";
import { NEMESES } from "./nemeses/all.js";
import { hasHaproxy } from "./network/one-address.js";
import { NOT_WITH_WIPE, wipe } from "./nemeses/wipe.js";
import type { Mode } from "./rounds/run.js";
import { WORKLOADS } from "./workloads/all.js";
import { busy } from "./workloads/busy.js";

/** Churn is not a scheduled fault. It selects small limits that apply for the whole run. */
export const CHURN = "churn";

export interface RunArguments {
  readonly timeMs: number;
  readonly workloads: readonly string[];
  readonly nemeses: readonly string[];
  readonly seed: number;
  readonly nodes: number;
  /** Whether the clients reach the cluster only through one address of haproxy. */
  readonly oneAddress?: boolean;
  /** Whether the members use TLS with each other. */
  readonly tls?: boolean;
  /** Whether the `queue` workload also has producers and workers of 0.13.0. */
  readonly released?: boolean;
  /** Whether the run goes on even if the machine is overloaded. */
  readonly isPatient?: boolean;
  /** The `performance.now()` at which the wait for the run began. A starved process takes long to load its code. */
  readonly sinceMs?: number;
  readonly pauseMs: number;
  /** The minimum number of answers per minute for each workload. */
  readonly floor: number;
  /** The report is written to a new subdirectory of this directory. */
  readonly out: string;
}

/** The arguments of a run with `--rounds`. Each is named like its option. */
export interface RoundsArguments {
  readonly rounds: number;
  readonly seed: number;
  readonly mode: Mode | null;
  readonly control: Control | null;
  readonly unordered: boolean;
  readonly dir: string | null;
}

/** These defaults are applied after the parsing, so that yargs can refuse the options beside `--rounds`. */
const TIMED = {
  time: "60s",
  workload: "all",
  nemesis: "all",
  nodes: "3",
  pause: "40",
  floor: "10",
  out: "jepsen-runs",
};
const SEED_MAX = 2 ** 32;
const TIME_MS_MIN = 10_000;
const TIME_MS_MAX = 86_400_000;
const UNITS = { s: 1_000, m: 60_000, h: 3_600_000 } as const;

const KNOWN_WORKLOADS = WORKLOADS.map(({ name }) => name);
const ALL_WORKLOADS = WORKLOADS.flatMap(({ isHeavy, name }) => (isHeavy === true ? [] : [name]));
const KNOWN_NEMESES = [...NEMESES.map(({ name }) => name), CHURN];
const ALL_NEMESES = KNOWN_NEMESES.filter((name) => name !== wipe.name);

function parseTime(text: string): number {
  const [, number, unit] = /^(\d{1,6})(s|m|h)$/.exec(text) ?? [];
  const timeMs = Number(number) * (UNITS[unit as keyof typeof UNITS] ?? Number.NaN);
  if (timeMs >= TIME_MS_MIN && timeMs <= TIME_MS_MAX) return timeMs;
  throw new Error(`--time is "${text}", but must be a time from 10s to 24h, as 90s, 5m or 1h`);
}

/** Parses `all`, `none`, or a comma-separated list of names. */
function parseNames(option: string, text: string, known: readonly string[], mayBeNone: boolean): string[] {
  if (text === "all") return [...known];
  if (mayBeNone && text === "none") return [];
  const names = [...new Set(text.split(",").map((name) => name.trim()))];
  const wrong = names.find((name) => !known.includes(name));
  if (wrong === undefined) return names;
  throw new Error(
    `--${option} knows no "${wrong}"; there are ${known.join(", ")} and all${mayBeNone ? ", or none" : ""}`,
  );
}

function parseNemeses(text: string): string[] {
  if (text === "all") return ALL_NEMESES;
  const names = parseNames("nemesis", text, KNOWN_NEMESES, true);
  const clash = names.find((name) => names.includes(wipe.name) && NOT_WITH_WIPE.includes(name));
  if (clash === undefined) return names;
  throw new Error(`--nemesis cannot have both ${wipe.name} and ${clash}, which needs nodes without --auto`);
}

function parseNumber(option: string, text: string, from: number, to: number): number {
  const number = Number(text);
  if (/^\d+$/.test(text) && number >= from && number <= to) return number;
  throw new Error(`--${option} is "${text}", but must be a whole number from ${from} to ${to}`);
}

/** Returns the mode that the nodes inherit. @throws {ProgramError} if they would refuse it. */
export function syncMode(): Mode {
  try {
    return parseFsmSyncMode(process.env["FSM_SYNC_MODE"]);
  } catch (error) {
    throw new ProgramError((error as Error).message, 1);
  }
}

/** Returns the command that repeats this run. */
export function commandOf(run: RunArguments): string {
  const names = (chosen: readonly string[], all: readonly string[]): string =>
    chosen.join() === all.join() ? "all" : chosen.length === 0 ? "none" : chosen.join(",");
  return (
    `FSM_SYNC_MODE=${syncMode()} npm run jepsen -- --time ${run.timeMs / 1000}s --workload ${names(run.workloads, ALL_WORKLOADS)} ` +
    `--nemesis ${names(run.nemeses, ALL_NEMESES)} --nodes ${run.nodes} --pause ${run.pauseMs} --floor ${run.floor} --seed ${run.seed}` +
    (run.oneAddress === true ? " --one-address" : "") +
    (run.tls === true ? " --tls" : "") +
    (run.released === true ? " --released" : "")
  );
}

/** Returns an option that was typed without the two dashes before it, which npm turns into a variable. */
export function takenByNpm(env: NodeJS.ProcessEnv): string | undefined {
  const others = ["seed", "one-address", "tls", "released", "rounds", "mode", "control", "unordered"];
  return [...Object.keys(TIMED), ...others].find((name) => `npm_config_${name.replace("-", "_")}` in env);
}

function listOf(all: readonly { readonly name: string; readonly about: string }[]): string {
  return all.map(({ about, name }) => `  ${name.padEnd(10)} ${about}`).join("\n");
}

/** Adds the default command, which calls `run` with the parsed arguments. */
export function addRunCommand(parser: Argv, run: (arguments_: RunArguments | RoundsArguments) => void): Argv {
  const text = (describe: string, defaultDescription: string) =>
    ({ type: "string", describe, defaultDescription, requiresArg: true }) as const;
  return parser.command(
    "$0",
    "run workloads against a cluster of real processes while things go wrong",
    (command) =>
      command
        .option("time", text("how long it takes in all", TIMED.time))
        .option("workload", text("which load, with commas between; all run at once", TIMED.workload))
        .option("nemesis", text("what goes wrong, with commas between", TIMED.nemesis))
        .option("nodes", text("3 or 5", TIMED.nodes))
        .option("one-address", {
          type: "boolean",
          describe: "the clients reach the nodes only through haproxy, which deals connections in turn",
        })
        .option("tls", { type: "boolean", describe: "the members use mutual TLS with each other" })
        .option("released", {
          type: "boolean",
          describe: "the queue and the locks also have clients of 0.13.0, built from git's history",
        })
        .option("seed", {
          type: "string",
          requiresArg: true,
          describe: "of the schedule (default: another one each time)",
        })
        .option("pause", text("milliseconds between two operations of a process, at most", TIMED.pause))
        .option("floor", text("answers that each workload must have had for every minute", TIMED.floor))
        .option("out", text("the report goes to a new directory below this one", TIMED.out))
        .option("rounds", {
          type: "string",
          requiresArg: true,
          describe: "instead of a timed run, cut the power of three loaded nodes in this many rounds",
        })
        .option("mode", { ...text("FSM_SYNC_MODE", "both in turn"), choices: ["sync", "nosync"] as const })
        .option("control", {
          ...text("break the nodes on purpose, and stop once that is noticed", "none"),
          choices: Object.keys(CONTROLS) as Control[],
        })
        .option("unordered", {
          type: "boolean",
          describe: "let appended data outlive earlier directory changes; LevelDB does not survive this",
        })
        .option("dir", text("the parent directory of the clusters", "the temporary directory"))
        .group(
          ["rounds", "mode", "control", "unordered", "dir"],
          "Rounds of power cuts, which also take --seed:",
        )
        .implies({ mode: "rounds", control: "rounds", unordered: "rounds", dir: "rounds" })
        .conflicts("rounds", [...Object.keys(TIMED), "one-address", "tls", "released"])
        .epilogue(
          `Workloads:\n${listOf(WORKLOADS)}\n\nNemeses:\n${listOf(NEMESES)}\n  ${CHURN.padEnd(10)} small segments, caches and limits\n\n` +
            "Exit code 0: PASS. 1: FAIL, or UNDECIDED if the run could not judge. 2: a wrong option.\n" +
            "With --rounds, 3: the control does not fit the source. 77: this machine cannot run them.",
        ),
    (given) => {
      const seed =
        given.seed === undefined
          ? 1 + Math.floor(Math.random() * 1_000_000)
          : parseNumber("seed", given.seed, given.rounds === undefined ? 1 : 0, SEED_MAX);
      if (given.rounds !== undefined) {
        const { control = null, dir = null, mode = null, unordered = false } = given;
        return run({
          rounds: parseNumber("rounds", given.rounds, 1, 100_000),
          seed,
          mode,
          control,
          unordered,
          dir,
        });
      }
      const { oneAddress = false, released = false, tls = false } = given;
      const valueOf = (name: keyof typeof TIMED): string => given[name] ?? TIMED[name];
      const nodes = parseNumber("nodes", valueOf("nodes"), 3, 5);
      if (nodes === 4) throw new Error("--nodes is 3 or 5");
      if (oneAddress && !hasHaproxy()) throw new Error("--one-address needs haproxy on the PATH");
      const workloads =
        valueOf("workload") === "all"
          ? ALL_WORKLOADS
          : parseNames("workload", valueOf("workload"), KNOWN_WORKLOADS, false);
      const isBusy = workloads.includes(busy.name);
      if (isBusy && (oneAddress || (given.nemesis ?? "none") !== "none"))
        throw new Error(
          "--workload busy has its own fault and no proxies: leave out --nemesis and --one-address",
        );
      run({
        timeMs: parseTime(valueOf("time")),
        workloads,
        nemeses: isBusy ? [] : parseNemeses(valueOf("nemesis")),
        nodes,
        oneAddress,
        tls,
        released,
        seed,
        pauseMs: parseNumber("pause", valueOf("pause"), 0, 10_000),
        floor: parseNumber("floor", valueOf("floor"), 0, 1_000_000),
        out: valueOf("out"),
      });
    },
  );
}
