// `npm run mutants NAME`, for the mutants of a package, and `npm run mutants -- --share K/N`.
import { availableParallelism } from "node:os";
import {
  ProgramError,
  SHARE_OPTION,
  UsageError,
  log,
  option,
  runProgram,
  shareOf,
} from "../tests/kit/dist/index.js";
import { MutantError, judge, misfits, mutantsOf, recordKillers } from "./mutant-judge.mjs";

const OPTIONS = {
  only: option.list(
    "only the mutants of these rules, or with this text in their descriptions, or below this path",
    [],
  ),
  share: SHARE_OPTION,
  jobs: option.integer("mutants at a time", Math.min(availableParallelism(), 64)),
  seeds: option.integer("the most seeds that raft's simulator tries on a mutant", 4_000, 1, 1_000_000),
  table: option.flag("print a table of what caught each mutant"),
  record: option.flag("write each mutant's killer to test/mutants/killers.json, so that it is tried first"),
};

export function mutants(name, args) {
  const about = `Breaks the rules of packages/${name} one by one in a copy of its source. Fails unless each one is caught.
Exits with 3 if a mutant does not apply or compile.`;
  return runProgram(
    { name: `mutants ${name}`, about, options: OPTIONS, run: (values) => run(name, values) },
    args,
  );
}

/** Runs one share of each list, also after a failure. `runList(name, args)` resolves with the list's exit code. */
export function shareOfAll(names, runList, args) {
  const about = "Runs one share of every list of mutants. Exits with the highest code of any list.";
  async function runAll({ jobs, share }) {
    let highest = 0;
    for (const name of names) {
      const own = ["--share", share, "--jobs", String(jobs)];
      log(`npm run mutants ${name} -- ${own.join(" ")}`);
      highest = Math.max(highest, await runList(name, own));
    }
    return highest;
  }
  const options = { share: SHARE_OPTION, jobs: OPTIONS.jobs };
  return runProgram({ name: "mutants", about, options, run: runAll }, args);
}

async function run(name, { jobs, only, record, seeds, share, table: withTable }) {
  const matching = (await mutantsOf(name)).filter(
    ({ file, rule, says }) =>
      only.length === 0 || only.some((part) => rule === part || says.includes(part) || file.startsWith(part)),
  );
  if (matching.length === 0) throw new UsageError(`--only ${only.join(",")} matches no mutant`);
  const chosen = shareOf(matching, share);
  const stale = misfits(name, chosen);
  if (stale.length > 0) throw new ProgramError(stale.join("\nerror: "), 3);
  try {
    const verdicts = await judge(name, chosen, { jobs, seeds, allHistories: withTable, onVerdict: tell });
    if (record) await recordKillers(name, verdicts);
    return report(verdicts, withTable);
  } catch (error) {
    throw error instanceof MutantError ? new ProgramError(error.message, 3) : error;
  }
}

function tell({ mutant: { rule, says }, test, histories }) {
  const beside = histories === null ? "" : histories ? "; histories" : "; no histories";
  process.stderr.write(`${rule} ${says}: ${test ?? "no test"}${beside}\n`);
}

function report(verdicts, withTable) {
  if (withTable) process.stdout.write(`${table(verdicts)}\n\n`);
  const living = verdicts.filter(({ test, histories }) => test === null && histories !== true);
  for (const { mutant } of living) process.stdout.write(`${mutant.rule} lives: ${mutant.says}\n`);
  process.stdout.write(`${verdicts.length} mutants, ${verdicts.length - living.length} killed\n`);
  return living.length === 0 ? 0 : 1;
}

function table(verdicts) {
  const withHistories = verdicts.some(({ histories }) => histories !== null);
  const row = (...cells) => `| ${(withHistories ? cells : cells.slice(0, 3)).join(" | ")} |`;
  return [
    row("rule", "what is wrong", "noticed by", "by histories"),
    row("---", "---", "---", "---").replaceAll(" ", ""),
    ...verdicts.map(({ mutant: { rule, says }, test, histories }) =>
      row(rule, says, test ?? "–", histories === true ? "yes" : "–"),
    ),
  ].join("\n");
}
