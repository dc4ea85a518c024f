import type { Readable } from "node:stream";
import type { Output } from "./output/output.js";

/** A command's streams and environment, which tests can replace. */
export interface Context extends Output {
  readonly input: Readable;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly cwd: string;
  /** How the user invokes raftkv, for printing example commands. Null suppresses the examples. */
  readonly commandName: string | null;
}

/** Runs a command and returns its exit code, which is an `ExitCode` for every command except `lock`. */
export type Action = () => Promise<number>;

export interface Chosen {
  action: Action | null;
  /** The arguments after `--`. `lock` runs them as a command, and other commands treat them as keys and values. */
  readonly afterDashes: readonly string[];
}
