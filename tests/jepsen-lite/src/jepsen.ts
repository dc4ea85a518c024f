// The entry point of `npm run jepsen`, and of its alias `npm run power-loss`.
import { readFileSync } from "node:fs";
import yargs from "yargs";
import { ProgramError } from "@raftkv/kit";
import { NodeFailure } from "@raftkv/kit/cluster";
import { addCheckCommand, check } from "./check/command.js";
import { RUN_EXIT, run } from "./run/command.js";
import { addRunCommand, takenByNpm } from "./run/options.js";
import { Hopeless } from "./run/run.js";
import { runRounds } from "./run/rounds/command.js";

const EXIT_USAGE = 2;
const LEFT_MS_MAX = 1_000;
const HELP_COLUMNS_MAX = 110;
const TWO_DASHES = "npm passes options on only after two dashes, as in: npm run jepsen -- --time 1m";
const OUTPUT = {
  out: (line: string) => process.stdout.write(`${line}\n`),
  error: (line: string) => process.stderr.write(`${line}\n`),
};

function version(): string {
  const manifest = readFileSync(new URL("../package.json", import.meta.url), "utf8");
  return (JSON.parse(manifest) as { version: string }).version;
}

let chosen: (() => Promise<number>) | null = null as (() => Promise<number>) | null;
const parser = yargs()
  .parserConfiguration({ "duplicate-arguments-array": false })
  .scriptName("npm run jepsen --")
  .detectLocale(false)
  .usage("$0 [command]\n\nReal processes, real faults, checked histories.");
addRunCommand(parser, (arguments_) => {
  chosen = async () =>
    "rounds" in arguments_
      ? runRounds(arguments_)
      : (await run({ ...arguments_, sinceMs: 0 }, OUTPUT.out)).exitCode;
});
addCheckCommand(parser, (arguments_) => {
  chosen = () => check(arguments_, OUTPUT);
})
  .strict()
  .help()
  .alias("help", "h")
  .version(version())
  .wrap(Math.min(HELP_COLUMNS_MAX, process.stdout.columns ?? HELP_COLUMNS_MAX))
  .exitProcess(false)
  .fail((message, error) => {
    throw error ?? new Error(message);
  });

try {
  const taken = takenByNpm(process.env);
  if (taken !== undefined) throw new Error(`npm has kept --${taken} for itself. ${TWO_DASHES}`);
  await parser.parseAsync(process.argv.slice(2));
} catch (error) {
  OUTPUT.error(`error: ${(error as Error).message}`);
  if (
    (error as Error).message.startsWith("Unknown argument") &&
    !process.argv.some((word) => word.startsWith("-"))
  )
    OUTPUT.error(TWO_DASHES);
  process.exitCode = EXIT_USAGE;
}
try {
  if (chosen !== null) process.exitCode = await chosen();
} catch (error) {
  if (error instanceof Hopeless) OUTPUT.out(`UNDECIDED: ${error.message}`);
  else if (error instanceof NodeFailure) OUTPUT.out(`FAIL: the cluster did not start: ${error.message}`);
  else if (error instanceof ProgramError) OUTPUT.error(`error: ${error.message}`);
  else throw error;
  process.exitCode = error instanceof ProgramError ? error.exitCode : RUN_EXIT.broken;
}
// An abandoned operation may hang forever, and must not keep the process alive.
setTimeout(() => process.exit(), LEFT_MS_MAX).unref();
