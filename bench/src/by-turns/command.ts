import { option } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { DIRECTORY, OUT, runCommand, someOf } from "../command.js";
import { describeThisRun } from "../machine.js";
import { Progress } from "../progress.js";
import { saveResults } from "../report/files.js";
import { plainTable } from "../report/plain.js";
import type { PartResults } from "../report/page.js";
import type { Table } from "../report/tables.js";
import { Turns } from "./turns.js";

export type TurnOptions = Values<ReturnType<typeof optionsOf>>;

/** A measurement that --parts can select. It passes each table to `show` as soon as the table is ready. */
export interface Part {
  readonly about: string;
  run(turns: Turns, show: (table: Table) => void): Promise<void>;
}

export interface PartsCommand {
  readonly name: string;
  readonly parts: Readonly<Record<string, Part>>;
  readonly count: { readonly about: string; readonly usual: number };
}

function optionsOf({ count, parts }: PartsCommand) {
  return {
    parts: someOf("some of the above", Object.keys(parts)),
    rounds: option.integer("rounds of each comparison; each load runs once a round", 5, 1, 100),
    seconds: option.number("how long a load is measured in a round", 3, 0.1, 3_600),
    warmupSeconds: option.named(
      "warmup",
      option.number("seconds of each load before the first round", 8, 0, 3_600),
    ),
    count: option.integer(count.about, count.usual, 10_000, 1e9),
    directory: DIRECTORY,
    outDirectory: OUT,
  };
}

/** Runs the parts that the command line names, and prints and saves their tables. */
export function runParts(command: PartsCommand): Promise<void> {
  const run = async (options: TurnOptions, signal: AbortSignal): Promise<number> => {
    const progress = new Progress(options.parts.length);
    const turns = new Turns(options, progress, signal);
    try {
      for (const name of options.parts) {
        progress.begin(name);
        const tables: Table[] = [];
        const results: PartResults = { ...describeThisRun(), rounds: options.rounds, tables };
        await command.parts[name]?.run(turns, (table) => {
          tables.push(table);
          process.stdout.write(plainTable(table));
        });
        if (tables.length > 0)
          await saveResults(options.outDirectory, `${command.name.split(" ").at(-1)}-${name}`, results);
        progress.done();
      }
    } finally {
      progress.stop();
    }
    return 0;
  };
  const lines = Object.entries(command.parts).map(([part, { about }]) => `  ${part.padEnd(14)} ${about}`);
  return runCommand({ name: command.name, about: lines.join("\n"), options: optionsOf(command), run });
}
