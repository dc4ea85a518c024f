import { availableParallelism } from "node:os";
import { SingleBar } from "cli-progress";
import { UsageError, option, runProgram } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import type { Mutant } from "./mutant.js";
import { killerOf, runMutants } from "./run.js";
import type { Verdict } from "./run.js";
import { LOG_MUTANTS } from "./log.js";
import { CORE_MUTANTS, MUTANTS } from "./table.js";

const OPTIONS = {
  list: option.oneOf("only the mutants of one part", ["core", "log"]),
  only: option.list("only the mutants of these rules, or with this text in their names", []),
  seeds: option.integer("the most seeds to try for each mutant", 4_000, 1, 1_000_000),
  jobs: option.integer("mutants at a time", availableParallelism(), 1, 64),
  table: option.flag("print a table of what caught each mutant"),
  json: option.flag("print the result as JSON"),
};
type Settings = Values<typeof OPTIONS>;

async function main(values: Settings): Promise<boolean> {
  const { jobs, list, only, seeds: seedsMax } = values;
  const mutants = chosen(list === null ? MUTANTS : { core: CORE_MUTANTS, log: LOG_MUTANTS }[list], only);
  const isQuiet = values.json || values.table;
  const progress = startProgress(mutants.length, isQuiet);
  const verdicts = await runMutants(mutants, {
    seedsMax,
    jobs,
    onVerdict: (verdict) => progress.add(verdict),
  });
  progress.stop();
  const killed = verdicts.filter(({ killedBy }) => killedBy !== null).length;
  const equivalent = verdicts.filter(
    ({ mutant, killedBy }) => killedBy === null && mutant.equivalent !== null,
  );
  if (values.json) process.stdout.write(`${JSON.stringify(verdicts, null, 2)}\n`);
  else {
    if (values.table) process.stdout.write(`${table(verdicts)}\n\n`);
    for (const { mutant, killedBy, seeds } of verdicts) {
      if (killedBy === null && mutant.equivalent === null) {
        process.stdout.write(`${mutant.name} lives after ${seeds} seeds: ${mutant.says}\n`);
      } else if (killedBy !== null && mutant.equivalent !== null) {
        process.stdout.write(
          `${mutant.name} is said to be equivalent, but seed ${killedBy.seed ?? "–"} tells: ${killedBy.what}\n`,
        );
      }
    }
    process.stdout.write(`${verdicts.length} mutants, ${killed} killed, ${equivalent.length} equivalent\n`);
  }
  return verdicts.every(({ mutant, killedBy }) => (killedBy === null) === (mutant.equivalent !== null));
}

function chosen(mutants: readonly Mutant[], only: readonly string[]): readonly Mutant[] {
  if (only.length === 0) return mutants;
  const found = only.flatMap((text) => {
    // A rule name must match exactly, so that "R1" does not also select R10.
    const named = mutants.filter(({ name, rule }) =>
      /^[A-Z]\d+$/.test(text) ? rule === text : name.includes(text),
    );
    if (named.length === 0)
      throw new UsageError(`--only names "${text}", and no mutant has that in its name`);
    return named;
  });
  return mutants.filter((mutant) => found.includes(mutant));
}

/** Returns a Markdown table with one row per mutant. */
function table(verdicts: readonly Verdict[]): string {
  const lines = ["| rule | mutant | what is broken | caught by | after seeds |", "|---|---|---|---|---|"];
  for (const { mutant, killedBy, seeds } of verdicts) {
    const by =
      killedBy === null
        ? `equivalent: ${mutant.equivalent ?? "no, it lives"}`
        : `${killerOf(killedBy)}: ${killedBy.what}`;
    const after = killedBy === null || killedBy.seed === null ? "–" : seeds;
    lines.push(`| ${mutant.rule} | ${nameOf(mutant)} | ${mutant.says} | ${by} | ${after} |`);
  }
  return lines.join("\n");
}

/** Returns the mutant's name without its rule prefix. */
function nameOf({ name, rule }: Mutant): string {
  return name.slice(rule.length + 1);
}

interface Progress {
  add(verdict: Verdict): void;
  stop(): void;
}

function startProgress(total: number, isQuiet: boolean): Progress {
  if (process.stderr.isTTY) {
    const bar = new SingleBar({ format: "mutants {bar} {value}/{total} {name}", stream: process.stderr });
    bar.start(total, 0, { name: "" });
    return { add: ({ mutant }) => bar.increment({ name: mutant.name }), stop: () => bar.stop() };
  }
  if (isQuiet) return { add: () => undefined, stop: () => undefined };
  return {
    add: ({ mutant, killedBy, seeds }) => {
      const by = killedBy?.seed === null ? "a test" : `seed ${killedBy?.seed}`;
      const fate = killedBy === null ? "lives" : `killed by ${by}: ${killedBy.what}`;
      process.stdout.write(`${mutant.name} (${seeds} seeds): ${fate}\n`);
    },
    stop: () => undefined,
  };
}

process.exitCode = await runProgram({
  name: "mutants raft",
  about: `Breaks the rules of the core and the log one by one in a copy of the source. Fails unless the simulator, or the
tests that a mutant names, catch each one. Exits with 3 if a mutant does not apply or compile.`,
  options: OPTIONS,
  run: main,
});
