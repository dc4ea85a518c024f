import { exitCodeOf } from "@raftkv/node/configuration";
import { CliError, isExitCode } from "@raftkv/base/command";

/** Runs `body`, and converts the node package's typed errors to CliErrors with the node's exit codes. */
export async function withNodeErrors<T>(body: () => Promise<T>): Promise<T> {
  try {
    return await body();
  } catch (error) {
    if (error instanceof CliError) throw error;
    const { code } = error as { readonly code?: unknown };
    const exitCode = exitCodeOf(error);
    if (!(error instanceof Error) || typeof code !== "string" || !isExitCode(exitCode)) throw error;
    throw new CliError(code, exitCode, error.message);
  }
}
