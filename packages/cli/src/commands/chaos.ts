import { randomInt } from "node:crypto";
import { shellWord, visible } from "@raftkv/node/visible-text";
import type { Argv } from "yargs";
import type { Chosen, Context, Heading } from "../base/context.js";
import { untilSignalled } from "../base/ending-signals.js";
import { usageError } from "../base/errors.js";
import { EXIT } from "../base/exit-codes.js";
import { FAULTS } from "../chaos/faults.js";
import { PROGRAM_FAULTS } from "../chaos/program-faults.js";
import { at } from "../chaos/pauses.js";
import { textArgument } from "../input/byte-text.js";
import { parseDuration } from "../input/duration.js";
import { counted, wholeNumber } from "../input/numbers.js";
import { flagOption, jsonOption, textOption } from "../input/shared-options.js";
import { say, sayJson } from "../output/output.js";
import type { Plan, Run } from "./chaos/run.js";

const NODES_MAX = 7;
const SEED_MAX = 2 ** 32 - 1;
const CLUSTER_FAULTS = FAULTS.map((fault): Plan["faults"][number] => ({
  ...fault,
  strike: (scene) => fault.strike({ ...scene, cluster: scene.cluster.nodes }),
}));
const ALL_FAULTS = [...CLUSTER_FAULTS, ...PROGRAM_FAULTS];
const DEFAULT_TIME = "1m";

type ChaosArguments = Readonly<Record<"time" | "seed" | "faults", string | undefined>> & {
  readonly nodes: string;
  readonly repeat: boolean;
  readonly json: boolean;
};

const namesOf = (faults: Plan["faults"]): string[] => faults.map(({ name }) => name);

function faultsOf(text: string | undefined, hasProgram: boolean): Plan["faults"] {
  if (text === undefined) return CLUSTER_FAULTS;
  const kinds = textArgument("--faults", text).split(/\s*,\s*/);
  const possible = hasProgram ? ALL_FAULTS : CLUSTER_FAULTS;
  const wrong = kinds.find((kind) => kind !== "all" && !namesOf(possible).includes(kind));
  if (wrong === undefined)
    return possible.filter(({ name }) => kinds.includes(name) || kinds.includes("all"));
  const known = namesOf(ALL_FAULTS);
  if (known.includes(wrong)) throw usageError(`${wrong} needs a program: raftkv chaos -- COMMAND…`);
  throw usageError(`--faults has "${wrong}", but knows only ${known.join(", ")} and all`);
}

function planOf(argv: ChaosArguments, afterDashes: readonly string[]): Plan {
  const program = afterDashes.map((word, index) => textArgument(`word ${index + 1} of COMMAND`, word));
  if (program[0] === "") throw usageError("COMMAND is empty: raftkv chaos -- COMMAND…");
  const hasProgram = program.length > 0;
  if (argv.repeat && !hasProgram) throw usageError("--repeat needs a program: raftkv chaos -- COMMAND…");
  const faults = faultsOf(argv.faults, hasProgram);
  const nodes = wholeNumber("--nodes", argv.nodes, 3);
  if (nodes > NODES_MAX) throw usageError(`--nodes is ${nodes}, but must be at most ${NODES_MAX}`);
  const seed = argv.seed === undefined ? randomInt(1_000_000) : wholeNumber("--seed", argv.seed);
  if (seed > SEED_MAX) throw usageError(`--seed is ${seed}, but must be at most ${SEED_MAX}`);
  const timeMs =
    hasProgram && argv.time === undefined ? null : parseDuration("--time", argv.time ?? DEFAULT_TIME);
  return { seed, nodes, timeMs, program, faults, repeats: argv.repeat };
}

/** Returns the line that repeats the schedule. */
function commandOf(
  { commandName, env }: Context,
  { faults, nodes, program, repeats, seed, timeMs }: Plan,
): string {
  const mode = env["FSM_SYNC_MODE"] ? `FSM_SYNC_MODE=${shellWord(env["FSM_SYNC_MODE"])} ` : "";
  const kinds = faults.length === ALL_FAULTS.length ? "all" : namesOf(faults).join();
  return [
    `${mode}${commandName ?? "raftkv"} chaos --seed ${seed} --nodes ${nodes}`,
    ...(kinds === namesOf(CLUSTER_FAULTS).join() ? [] : ["--faults", kinds]),
    ...(repeats ? ["--repeat"] : []),
    ...(timeMs === null ? [] : ["--time", `${timeMs / 1_000}s`]),
    ...(program.length === 0 ? [] : ["--", ...program.map(shellWord)]),
  ].join(" ");
}

function sayVerdict(
  context: Context,
  json: boolean,
  plan: Plan,
  { cluster, failure, lastFaults, load, met }: Run,
): number {
  const again = commandOf(context, plan);
  const logs = cluster.isKept ? cluster.dir : null;
  const failed = failure?.of ?? null;
  const after = failed === null ? [] : lastFaults.map(({ kind }) => kind);
  const verdict = failure === null ? "pass" : failed === null ? "incomplete" : "fail";
  const missed = plan.faults.flatMap(({ name }) => (met.has(name) ? [] : name));
  const { gets, puts } = load?.totals() ?? {};
  const longestPauseMs = load?.longestGapMs ?? 0;
  const totals = { puts: puts?.count ?? 0, gets: gets?.count ?? 0, longestPauseMs };
  const reason = failure?.reason ?? null;
  if (json)
    sayJson(context, {
      verdict,
      failed,
      reason,
      met: [...met],
      missed,
      after,
      ...totals,
      seed: plan.seed,
      again,
      logs,
    });
  else {
    const hasProgram = plan.program.length > 0;
    const kept = "every acknowledged write was applied exactly once, and no read was stale";
    const text = reason ?? (hasProgram ? `the program exited with 0; ${kept}` : kept);
    const faults = met.size === 0 ? "no fault" : `only ${[...met].join(", ")}`;
    const early =
      hasProgram && failure?.of !== null && missed.length > 0 ? `; the program met ${faults}` : "";
    const circumstances = after.length === 0 ? early : `; that came after ${after.join(" and then ")}`;
    const untried = namesOf(ALL_FAULTS).filter((name) => !met.has(name));
    if (load !== null)
      say(
        context,
        `checked ${counted(totals.puts, "put")} and ${counted(totals.gets, "get")}; the longest pause was ${longestPauseMs} ms`,
      );
    if (hasProgram && failure === null && untried.length > 0)
      say(context, `not tried: ${untried.join(", ")}; use --faults all --repeat`);
    if (logs !== null) say(context, `logs:  ${logs}`);
    say(context, `again: ${again}`);
    say(
      context,
      `${verdict.toUpperCase()}: ${failed === null ? "" : `the ${failed} failed: `}${visible(text)}${circumstances}`,
    );
  }
  return { pass: EXIT.done, fail: EXIT.negative, incomplete: EXIT.unavailable }[verdict];
}

async function chaos(context: Context, json: boolean, plan: Plan, signal: AbortSignal): Promise<number> {
  (await import("@raftkv/node/internal/platform")).checkPlatform();
  const run = new (await import("./chaos/run.js")).Run(context, plan);
  context.err.write(`seed ${plan.seed}: starting ${plan.nodes} nodes in ${run.cluster.dir}\n`);
  await run.run((told) => {
    if (json) sayJson(context, told);
    else say(context, `${at(told.atMs)} ${told.did}; ${told.outcome}`);
  }, signal);
  return sayVerdict(context, json, plan, run);
}

export function register(parser: Argv, chosen: Chosen, heading: Heading): Argv {
  return parser.command(
    heading.usage,
    heading.describe,
    (command) =>
      command
        .usage(`$0 chaos [-- COMMAND…]\n\n${heading.describe}`)
        .option(
          "time",
          textOption(
            "how long to run; with a COMMAND, the limit for each of its runs",
            `${DEFAULT_TIME}; with a COMMAND, none`,
          ),
        )
        .option("seed", textOption("repeats the schedule of an earlier run", "a new one"))
        .option("faults", textOption("the kinds of fault, with commas between, or all", "the first four"))
        .option("repeat", flagOption("run COMMAND again until it has met every fault, or fails"))
        .option("nodes", { ...textOption(`the number of nodes, 3 to ${NODES_MAX}`), default: "3" })
        .option("json", jsonOption)
        .epilogue(
          `Faults:\n${ALL_FAULTS.map(({ about, name }) => `  ${name.padEnd(12)} ${about}`).join("\n")}\n\n` +
            "It exits with 1 if the cluster or COMMAND failed, and with 3 if it could not judge.",
        )
        .example("$0 chaos --time 1m", "does the cluster keep its promises?")
        .example(
          "$0 chaos --faults all --repeat -- npm run e2e",
          "does my program survive? It gets RAFTKV_ENDPOINTS",
        ),
    chosen.runs(async (context, argv) => {
      const plan = planOf(argv, chosen.afterDashes);
      return untilSignalled((signal) => chaos(context, argv.json, plan, signal));
    }),
  );
}
