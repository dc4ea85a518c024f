import type { Argv, Options } from "yargs";

/** A command accepts these subcommands, operands and options. */
export interface Syntax {
  /** The names of the positional arguments, of which the first `required` must be given. */
  readonly operands: readonly string[];
  readonly required: number;
  readonly options: ReadonlyMap<string, Options>;
  readonly commands: ReadonlyMap<string, () => Syntax>;
}

type Define = (parser: Argv) => unknown;

/** Records what `define` declares, because yargs reveals a command's options only after it has read the words. */
export function syntaxOf(define: Define, usage = "", inherited: Syntax["options"] = new Map()): Syntax {
  const options = new Map([...inherited].filter(([, option]) => option.global !== false));
  const commands = new Map<string, () => Syntax>();
  const recorded: Readonly<Record<string | symbol, (...args: never[]) => unknown>> = {
    option: (name: string, option: Options) => options.set(name, { ...options.get(name), ...option }),
    demandOption: (name: string) => options.set(name, { ...options.get(name), demandOption: true }),
    showHidden: (name: string) => options.set(name, { type: "boolean" }),
    command: (line: string, _about: string, inner: Define) =>
      commands.set(line.replace(/ .*/, ""), () => syntaxOf(inner, line, options)),
  };
  const recorder: Argv = new Proxy({} as Argv, {
    get:
      (_, method) =>
      (...args: never[]) => {
        recorded[method]?.(...args);
        return recorder;
      },
  });
  define(recorder);
  const operands = usage.match(/(?<=[<[])[\w-]+/g) ?? [];
  return { operands, required: usage.split("<").length - 1, options, commands };
}
