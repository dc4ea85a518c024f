// Defines `raftkv chaos`, which tests a scratch cluster, and optionally the user's program, under injected faults. This
// file turns the flags into a `Plan`, has @raftkv/chaos carry it out, and prints the verdict as text, JSON or a page.
import { randomInt } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { UNSEEN, shellWord, visible } from "@raftkv/node/visible-text";
import type { Argv } from "yargs";
import { untilSignalled } from "@raftkv/launcher";
import { CRASH, FAULTS, PROGRAM_FAULTS, at, isProgramFault, renderPage } from "@raftkv/chaos";
import type { Plan } from "@raftkv/chaos";
import type { Chosen, Context, Heading } from "@raftkv/base/command";
import { EXIT, counted, usageError } from "@raftkv/base/command";
import type { Run } from "@raftkv/chaos/run";
import { BIN } from "../connect/caller.js";
import { textArgument } from "../input/byte-text.js";
import { parseDuration } from "../input/duration.js";
import { wholeNumber } from "../input/numbers.js";
import { flagOption, jsonOption, optionWithDefault, textOption } from "../input/shared-options.js";
import { say, sayJson } from "../output/output.js";

const NODES_MAX = 7;
const SEED_MAX = 2 ** 32 - 1;
const CLUSTER_FAULTS = FAULTS.map((fault): Plan["faults"][number] => ({
  ...fault,
  strike: (scene) => fault.strike({ ...scene, cluster: scene.cluster.nodes }),
}));
const ALL_FAULTS = [...CLUSTER_FAULTS, ...PROGRAM_FAULTS, CRASH];
const DEFAULT_TIME = "1m";

type ChaosArguments = Readonly<
  Record<"time" | "seed" | "faults" | "check" | "check-each" | "load" | "report", string | undefined>
> & {
  readonly nodes: string;
  readonly repeat: boolean;
  readonly json: boolean;
};

type Verdict = "pass" | "fail" | "incomplete";

/** The text, the JSON and the page all tell this about a run that has ended. */
interface Summary {
  readonly verdict: Verdict;
  readonly headline: string;
  /** The directory of the nodes, or null if it was not kept. */
  readonly logsDir: string | null;
  /** This command starts the kept cluster again. It is null unless the run has failed. */
  readonly startCommand: string | null;
  /** This command repeats the run. */
  readonly repeatCommand: string;
}

const namesOf = (faults: Plan["faults"]): string[] => faults.map(({ name }) => name);

/** Returns the faults that `--faults all` stands for. Some need a program, and `crash` needs a service. */
function possibleFaults({ isService, program }: Pick<Plan, "isService" | "program">): Plan["faults"] {
  return program.length === 0 ? CLUSTER_FAULTS : ALL_FAULTS.filter((fault) => fault !== CRASH || isService);
}

/** Quotes a word for the shell. `printf` gives the characters that a page or a terminal would not show as they are. */
function quoted(word: string): string {
  return shellWord(word).replaceAll(/[^\n]/gu, (character) => {
    const escapes = [...Buffer.from(character)].map((byte) => `\\${byte.toString(8).padStart(3, "0")}`);
    return UNSEEN.test(character) ? `'"$(printf '${escapes.join("")}')"'` : character;
  });
}

function faultsOf(text: string, possible: Plan["faults"]): Plan["faults"] {
  const kinds = textArgument("--faults", text).split(/\s*,\s*/);
  const wrong = kinds.find((kind) => kind !== "all" && !namesOf(possible).includes(kind));
  if (wrong === undefined)
    return possible.filter(({ name }) => kinds.includes(name) || kinds.includes("all"));
  const known = namesOf(ALL_FAULTS);
  if (wrong === CRASH.name) throw usageError("crash needs a service: raftkv chaos --check CHECK -- COMMAND…");
  if (known.includes(wrong)) throw usageError(`${wrong} needs a program: raftkv chaos -- COMMAND…`);
  throw usageError(`--faults has "${wrong}", but knows only ${known.join(", ")} and all`);
}

function planOf({ cwd }: Context, argv: ChaosArguments, afterDashes: readonly string[]): Plan {
  const program = afterDashes.map((word, index) => textArgument(`word ${index + 1} of COMMAND`, word));
  if (program[0] === "") throw usageError("COMMAND is empty: raftkv chaos -- COMMAND…");
  const hasProgram = program.length > 0;
  if (argv.repeat && !hasProgram) throw usageError("--repeat needs a program: raftkv chaos -- COMMAND…");
  const shellCommand = (flag: "check" | "check-each" | "load"): string | null => {
    const text = argv[flag] === undefined ? null : textArgument(`--${flag}`, argv[flag]);
    if (text === null) return null;
    if (text.trim() === "") throw usageError(`--${flag} is empty`);
    if (!hasProgram)
      throw usageError(
        `--${flag} needs a service: raftkv chaos --${flag} ${flag === "load" ? "LOAD" : "CHECK"} -- COMMAND…`,
      );
    if (argv.repeat)
      throw usageError(`--${flag} runs the service until it has met every fault: omit --repeat`);
    return text;
  };
  const [check, checkEach, load] = [shellCommand("check"), shellCommand("check-each"), shellCommand("load")];
  const isService = check !== null || checkEach !== null;
  if (load !== null && !isService)
    throw usageError("--load needs --check-each or --check, which checks the service");
  const report = argv.report === undefined ? null : resolve(cwd, textArgument("--report", argv.report));
  const faults = faultsOf(argv.faults ?? "all", possibleFaults({ isService, program }));
  const nodes = wholeNumber("--nodes", argv.nodes, 3);
  if (nodes > NODES_MAX) throw usageError(`--nodes is ${nodes}, but must be at most ${NODES_MAX}`);
  const seed = argv.seed === undefined ? randomInt(1_000_000) : wholeNumber("--seed", argv.seed);
  if (seed > SEED_MAX) throw usageError(`--seed is ${seed}, but must be at most ${SEED_MAX}`);
  const timeMs =
    hasProgram && argv.time === undefined ? null : parseDuration("--time", argv.time ?? DEFAULT_TIME);
  return {
    raftkv: BIN,
    seed,
    nodes,
    timeMs,
    program,
    faults,
    repeats: argv.repeat,
    isService,
    check,
    checkEach,
    load,
    report,
  };
}

/** Returns the command line that repeats this run with the same schedule of faults. */
function commandOf(
  { commandName, env }: Context,
  { check, checkEach, faults, isService, load, nodes, program, repeats, seed, timeMs }: Plan,
): string {
  const mode = env["FSM_SYNC_MODE"] ? `FSM_SYNC_MODE=${shellWord(env["FSM_SYNC_MODE"])} ` : "";
  const hasAll = faults.length === possibleFaults({ isService, program }).length;
  return [
    `${mode}${commandName ?? "raftkv"} chaos --seed ${seed} --nodes ${nodes}`,
    ...(hasAll ? [] : ["--faults", namesOf(faults).join()]),
    ...(repeats ? ["--repeat"] : []),
    ...Object.entries({ load, "check-each": checkEach, check }).flatMap(([flag, text]) =>
      text === null ? [] : [`--${flag}`, quoted(text)],
    ),
    ...(timeMs === null ? [] : ["--time", `${timeMs / 1_000}s`]),
    ...(program.length === 0 ? [] : ["--", ...program.map(quoted)]),
  ].join(" ");
}

function verdictOf({ failure }: Run): Verdict {
  if (failure === null) return "pass";
  return failure.of === null ? "incomplete" : "fail";
}

function headlineOf(plan: Plan, { failure, met, suspects }: Run): string {
  if (failure !== null && failure.of === null) return `INCOMPLETE: ${visible(failure.reason)}`;
  const hasProgram = plan.program.length > 0;
  const metFaults = met.size === 0 ? "no fault" : `only ${[...met].join(", ")}`;
  const coverageNote = hasProgram && met.size < plan.faults.length ? `; the program met ${metFaults}` : "";
  const exitNote = hasProgram ? `the ${plan.isService ? "check" : "program"} exited with 0; ` : "";
  if (failure === null)
    return `PASS: ${exitNote}every acknowledged write was applied exactly once, and no read was stale`;
  const faultsNote = suspects.length === 0 ? coverageNote : `; that came after ${suspects.join(", ")}`;
  return `FAIL: the ${failure.of} failed: ${visible(failure.reason)}${faultsNote}`;
}

function summaryOf(context: Context, plan: Plan, run: Run): Summary {
  const verdict = verdictOf(run);
  const logsDir = run.cluster.isKept ? run.cluster.dir : null;
  const startCommand =
    verdict === "fail" && logsDir !== null
      ? `${context.commandName ?? "raftkv"} cluster start --dir ${quoted(logsDir)}`
      : null;
  const repeatCommand = commandOf(context, plan);
  return { verdict, headline: headlineOf(plan, run), logsDir, startCommand, repeatCommand };
}

function hintsOf({ logsDir, repeatCommand, startCommand }: Summary): string[] {
  return [
    ...(logsDir === null ? [] : [`logs:  ${logsDir}`]),
    ...(startCommand === null ? [] : [`start: ${startCommand}`]),
    `again: ${repeatCommand}`,
  ];
}

function totalsOf({ ownClient }: Run): Record<"puts" | "gets" | "longestPauseMs", number> {
  const { gets, puts } = ownClient?.totals() ?? {};
  return { puts: puts?.count ?? 0, gets: gets?.count ?? 0, longestPauseMs: ownClient?.longestGapMs ?? 0 };
}

/** Writes the page to the file of --report, and beside the logs of a failed run. Returns the first file written. */
function writePages(context: Context, plan: Plan, run: Run, summary: Summary): string | null {
  const { headline, startCommand, verdict } = summary;
  const lacksOutput = plan.program.length > 0 && !run.hasRecordedOutput;
  const facts = { verdict, headline, hints: hintsOf(summary), lacksOutput, checkOutput: run.checkOutput };
  const files = plan.report === null ? [] : [plan.report];
  if (startCommand !== null) files.push(join(run.cluster.dir, "report.html"));
  let firstWritten: string | null = null;
  for (const file of files) {
    try {
      writeFileSync(file, renderPage(run.timeline, facts));
      firstWritten ??= file;
    } catch (error) {
      // This is only a warning, so that the verdict is still printed.
      context.err.write(`warning: ${visible((error as Error).message)}\n`);
    }
  }
  return firstWritten;
}

function jsonOf(plan: Plan, run: Run, summary: Summary, pageFile: string | null): object {
  return {
    verdict: summary.verdict,
    failed: run.failure?.of ?? null,
    reason: run.failure?.reason ?? null,
    met: [...run.met],
    missed: namesOf(plan.faults).filter((name) => !run.met.has(name)),
    after: summary.verdict === "fail" ? run.suspects : [],
    ...totalsOf(run),
    programWrites: plan.program.length === 0 ? null : run.writes.count,
    seed: plan.seed,
    again: summary.repeatCommand,
    logs: summary.logsDir,
    report: pageFile,
    start: summary.startCommand,
  };
}

/** Prints the verdict as text, with the headline last. */
function sayVerdict(context: Context, plan: Plan, run: Run, summary: Summary, pageFile: string | null): void {
  const { ownClient, writes } = run;
  const hasProgram = plan.program.length > 0;
  const hasClusterStarted = ownClient !== null;
  if (hasClusterStarted && hasProgram) {
    const needsLoad = writes.count === 0 && plan.isService && plan.load === null;
    // The writes are counted by a watch, which cannot tell who made them.
    const writers = ["the program"];
    if (writes.count > 0 && plan.load !== null) writers.push("its load");
    if (writes.count > 0 && plan.checkEach !== null) writers.push("its check");
    const who = new Intl.ListFormat("en-GB").format(writers);
    say(context, `${who} made ${counted(writes.count, "write")}${needsLoad ? "; --load gives it work" : ""}`);
  }
  if (hasClusterStarted) {
    const { gets, longestPauseMs, puts } = totalsOf(run);
    const checked = `${counted(puts, "put")} and ${counted(gets, "get")}`;
    const whose = hasProgram ? " of chaos's own client" : "";
    say(context, `checked ${checked}${whose}; the longest pause was ${longestPauseMs} ms`);
  }
  if (pageFile !== null) say(context, `page:  ${pageFile}`);
  for (const hint of hintsOf(summary)) say(context, hint);
  say(context, summary.headline);
}

/** Writes the pages, prints the verdict, and returns the exit code. */
function conclude(context: Context, json: boolean, plan: Plan, run: Run): number {
  const summary = summaryOf(context, plan, run);
  const pageFile = writePages(context, plan, run, summary);
  if (json) sayJson(context, jsonOf(plan, run, summary, pageFile));
  else sayVerdict(context, plan, run, summary, pageFile);
  return { pass: EXIT.done, fail: EXIT.negative, incomplete: EXIT.unavailable }[summary.verdict];
}

async function chaos(context: Context, json: boolean, plan: Plan, signal: AbortSignal): Promise<number> {
  (await import("@raftkv/node/internal/platform")).checkPlatform();
  try {
    if (plan.report !== null) writeFileSync(plan.report, "");
  } catch (error) {
    throw usageError(`--report cannot be written: ${(error as Error).message}`);
  }
  const { Run } = await import("@raftkv/chaos/run");
  // A run notices only later signals, so one that came while its code was loading ends the command here.
  signal.throwIfAborted();
  const run = new Run(context, plan, {
    fault(told) {
      if (json) sayJson(context, told);
      // A fault at the program is printed without an outcome, which describes only our own client's writes.
      else
        say(context, `${at(told.atMs)} ${told.did}${isProgramFault(told.fault) ? "" : `; ${told.outcome}`}`);
    },
    // With --json these events go to standard error, because readers take every line but the last for a fault.
    mark: (atMs, text) => void (json ? context.err : context.out).write(`${at(atMs)} ${text}\n`),
  });
  context.err.write(`seed ${plan.seed}: starting ${plan.nodes} nodes in ${run.cluster.dir}\n`);
  await run.run(signal);
  return conclude(context, json, plan, run);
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
            "how long to run; with a COMMAND, the limit for each of its runs, or for each run of a check",
            `${DEFAULT_TIME}; with a COMMAND, none`,
          ),
        )
        .option("seed", textOption("repeats the schedule of an earlier run", "a new one"))
        .option(
          "faults",
          textOption("the kinds of fault, with commas between", "all; without a COMMAND, the first four"),
        )
        .option("repeat", flagOption("run COMMAND again until it has met every fault, or fails"))
        .option(
          "check",
          textOption("treat COMMAND as a service, and let this shell command check it afterwards"),
        )
        .option(
          "check-each",
          textOption(
            "treat COMMAND as a service, which must pass this shell command within a minute after each fault",
          ),
        )
        .option(
          "load",
          textOption(
            "give the service work with this shell command, which is repeated, and must succeed after each fault",
          ),
        )
        .option("report", textOption("write a page of what happened to this HTML file"))
        .option("nodes", optionWithDefault(`the number of nodes, 3 to ${NODES_MAX}`, "3"))
        .option("json", jsonOption)
        .epilogue(
          `Faults:\n${ALL_FAULTS.map(({ about, name }) => `  ${name.padEnd(12)} ${about}`).join("\n")}\n\n` +
            "It exits with 1 if the cluster or COMMAND failed, and with 3 if the verdict is INCOMPLETE.",
        )
        .example("$0 chaos --time 1m", "does the cluster keep its promises?")
        .example("$0 chaos --repeat -- npm run e2e", "does my program survive? It gets RAFTKV_ENDPOINTS")
        .example(
          '$0 chaos --load "curl -sS --fail-with-body localhost:3000/buy" --check-each "npm run verify" -- node server.js',
          "does my service?",
        ),
    chosen.runs(async (context, argv) => {
      const plan = planOf(context, argv, chosen.afterDashes);
      return untilSignalled((signal) => chaos(context, argv.json, plan, signal));
    }),
  );
}
