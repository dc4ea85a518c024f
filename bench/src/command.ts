import { tmpdir } from "node:os";
import { ProgramError, among, numberIn, option, runProgram } from "@raftkv/kit";
import type { Option, Options, Values } from "@raftkv/kit";

export const EXIT_FAILED = 3;
/** Shells use this exit code for a program that was killed by SIGINT. */
const EXIT_INTERRUPTED = 130;
/** One Ctrl-C can arrive twice, from the terminal and again from npm. Signals within this interval count as one. */
const TWICE_MS = 500;

export const DIRECTORY = option.named(
  "dir",
  option.text("where the data goes; choose the disk to measure", tmpdir()),
);
export const OUT = option.named("out", option.text("where the results go", "bench/results"));
export const PROFILE = option.named(
  "profile",
  option.text("a folder for CPU profiles of raftkv's nodes, which slow them", null),
);

/** A list of `names`, or "none". */
export function someOf<T extends string>(
  about: string,
  names: readonly T[],
  fallback = names,
): Option<readonly T[]> {
  return option.parsed(`${about}, or none`, fallback.join(","), (text, flag) =>
    text === "" || text === "none" ? [] : text.split(",").map((name) => among(names, name, flag)),
  );
}

export function integers(about: string, fallback: string, min: number, max: number): Option<number[]> {
  return option.parsed(about, fallback, (text, flag) =>
    text.split(",").map((one) => numberIn(min, max)(one, flag)),
  );
}

export interface Command<O extends Options> {
  readonly name: string;
  readonly about: string;
  readonly options: O;
  /** The arguments that `--quick` stands for. */
  readonly quick?: string;
  run(values: Values<O>, signal: AbortSignal): Promise<number>;
}

/** The quick arguments come first, so that the given ones override them. */
export function withQuick(quick: string | undefined, args: readonly string[]): readonly string[] {
  return quick !== undefined && args.includes("--quick") ? [...quick.split(" "), ...args] : args;
}

/**
 * Runs a benchmark, sets the exit code and prints errors without a stack trace. The first Ctrl-C aborts `signal`, so
 * that the benchmark can clean up. A second Ctrl-C exits immediately.
 */
export async function runCommand<O extends Options>(command: Command<O>): Promise<void> {
  const stopping = new AbortController();
  let stoppedAtMs = Infinity;
  for (const signal of ["SIGINT", "SIGTERM"] as const) {
    process.on(signal, () => {
      if (performance.now() - stoppedAtMs > TWICE_MS) process.exit(EXIT_INTERRUPTED);
      stoppedAtMs = Math.min(stoppedAtMs, performance.now());
      stopping.abort();
    });
  }
  const run = async (values: Values<O>): Promise<number> => {
    try {
      return await command.run(values, stopping.signal);
    } catch (error) {
      if (stopping.signal.aborted) throw new ProgramError("interrupted", EXIT_INTERRUPTED);
      throw error instanceof ProgramError ? error : new ProgramError((error as Error).message, EXIT_FAILED);
    }
  };
  const exitCodes = `0 done, 2 wrong usage, ${EXIT_FAILED} failed, ${EXIT_INTERRUPTED} interrupted`;
  process.exitCode = await runProgram(
    { ...command, exitCodes, run },
    withQuick(command.quick, process.argv.slice(2)),
  );
}
