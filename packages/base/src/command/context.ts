import type { Readable } from "node:stream";

/** A command's output streams. Data goes to `out`, and diagnostics go to `err`. */
export interface Output {
  readonly out: NodeJS.WritableStream & { readonly isTTY?: boolean | undefined; readonly columns?: number };
  readonly err: NodeJS.WritableStream & { readonly isTTY?: boolean | undefined };
}

/** A command's streams and environment, which tests can replace. */
export interface Context extends Output {
  readonly input: Readable;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly cwd: string;
  /** A program that the command runs inherits these descriptors, beside the standard three. */
  readonly descriptors?: readonly number[];
  /** How the user invokes raftkv, for printing example commands. Null suppresses the examples. */
  readonly commandName: string | null;
}

/** Runs a command and returns its exit code, which is an `ExitCode` for every command except `lock`. */
export type Action = () => Promise<number>;

/** Lets a command's yargs handler record which action the command line has chosen. */
export interface Chosen {
  /** Returns the yargs handler of a command. `run` is called after the parser has finished. */
  runs<Arguments>(run: (context: Context, argv: Arguments) => Promise<number>): (argv: Arguments) => void;
  /** The arguments after `--`. `lock` runs them as a command, and other commands treat them as keys and values. */
  readonly afterDashes: readonly string[];
}

export interface Heading {
  /** The command's name and positional arguments, in yargs syntax. */
  readonly usage: string;
  readonly describe: string;
}
