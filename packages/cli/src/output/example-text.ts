import type { Argv } from "yargs";

interface Example {
  readonly command: string;
  readonly about: string;
}

/** A private-use character, which stands in for one example while yargs lays out the help text. */
const PLACE = "\u{e000}";

/** Prints each example of a help text on one line, ready to paste. yargs itself would wrap long commands. */
export class Examples {
  readonly #examples: Example[] = [];

  /** Replaces `parser.example`, so that this object keeps each example and yargs gets only a placeholder. */
  takeFrom(parser: Argv): void {
    const addToYargs = (parser.example as (command: string, about: string) => Argv).bind(parser);
    const take = (command: string, about: string): Argv => {
      addToYargs(PLACE, "");
      this.#examples.push({ command: command.replaceAll("$0", "raftkv"), about });
      return parser;
    };
    parser.example = take as Argv["example"];
  }

  /** Replaces the placeholders in `help` with the examples, laid out for a width of `columns`. */
  putInto(help: string, columns: number): string {
    // yargs drops a command's examples when it enters a subcommand, so n placeholders stand for the last n examples.
    // The split has n + 1 parts, which makes this `slice(-n)`.
    const shown = this.#examples.slice(1 - help.split(PLACE).length);
    return help.replace(new RegExp(` *${PLACE}(?:\\s*${PLACE})* *`), () => exampleText(shown, columns));
  }
}

/** Puts each description beside its command if all of them fit, and otherwise below it. */
export function exampleText(examples: readonly Example[], columns: number): string {
  const commandColumns = Math.max(...examples.map(({ command }) => command.length));
  const aboutColumns = Math.max(...examples.map(({ about }) => about.length));
  const fits = 2 + commandColumns + 2 + aboutColumns <= columns;
  return examples
    .map(({ about, command }) =>
      fits ? `  ${command.padEnd(commandColumns)}  ${about}` : `  ${command}\n      ${about}`,
    )
    .join("\n");
}
