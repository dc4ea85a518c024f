import { tmpdir } from "node:os";
import { runCommand } from "../command.js";
import { integer, names, number, parseValues } from "../options.js";
import { Progress } from "../progress.js";
import { plainTable } from "../report/plain.js";
import type { Table } from "../report/tables.js";
import { Turns } from "./turns.js";

export interface TurnOptions {
  readonly rounds: number;
  readonly seconds: number;
  readonly warmupSeconds: number;
  /** The number of records in a long stream, or of expiring keys. */
  readonly count: number;
  readonly directory: string;
}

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

function helpOf({ count, name, parts }: PartsCommand): string {
  const lines = Object.entries(parts).map(([part, { about }]) => `  ${part.padEnd(14)} ${about}`);
  return `Usage: npm run ${name} -- [options]

${lines.join("\n")}

  --parts LIST   of the above (all)
  --rounds N     of each comparison; each load once a round (5)
  --seconds S    how long a load is measured in a round (3)
  --warmup S     how long each load runs before the first round (8)
  --count N      ${count.about} (${count.usual})
  --dir DIR      where the data goes (the system's temporary folder)
  --help
`;
}

/** Runs the parts that the command line names, and prints their tables. */
export function runParts(command: PartsCommand): Promise<void> {
  const help = helpOf(command);
  return runCommand(help, async (signal) => {
    const texts = ["parts", "rounds", "seconds", "warmup", "count", "dir"];
    const values = parseValues(process.argv.slice(2), { texts, flags: [] });
    if (values === null) {
      process.stdout.write(help);
      return 0;
    }
    const all = Object.keys(command.parts);
    const wanted = names("parts", values["parts"] ?? all.join(","), all);
    const options = {
      rounds: integer("rounds", values["rounds"] ?? "5", 1, 100),
      seconds: number("seconds", values["seconds"] ?? "3", 0.1, 3_600),
      warmupSeconds: number("warmup", values["warmup"] ?? "8", 0, 3_600),
      count: integer("count", values["count"] ?? String(command.count.usual), 10_000, 1e9),
      directory: values["dir"] ?? tmpdir(),
    };
    const progress = new Progress(wanted.length);
    const turns = new Turns(options, progress, signal);
    try {
      for (const name of wanted) {
        progress.begin(name);
        await command.parts[name]?.run(turns, (table) => process.stdout.write(plainTable(table)));
        progress.done();
      }
    } finally {
      progress.stop();
    }
    return 0;
  });
}
