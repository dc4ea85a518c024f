import { EXIT, isExitCode } from "./exit-codes.js";
import type { ExitCode } from "./exit-codes.js";

/** An error that the command reports to the user. Scripts match on `code`, never on the message. */
export class CliError extends Error {
  override readonly name = "CliError";
  readonly code: string;
  readonly exitCode: ExitCode;
  /** Extra fields for the JSON form of the error. */
  readonly facts: Readonly<Record<string, string | number | null>>;

  constructor(code: string, exitCode: ExitCode, message: string, facts: CliError["facts"] = {}) {
    super(message);
    this.code = code;
    this.exitCode = exitCode;
    this.facts = facts;
  }
}

/** Creates an error for a bad command line or configuration. The message should say what is allowed. */
export function usageError(message: string, code = "USAGE"): CliError {
  return new CliError(code, EXIT.usage, message);
}

/** The exit codes for errors from other packages that have a `code` but no `exitCode`. */
const EXIT_BY_CODE: Readonly<Record<string, ExitCode>> = {
  BAD_CONFIGURATION: EXIT.usage,
  BAD_FSM_SYNC_MODE: EXIT.usage,
  DAMAGED: EXIT.dataDamaged,
  FOREIGN_DATA: EXIT.usage,
  NOT_MOUNTED: EXIT.notYet,
  UNSUPPORTED_PLATFORM: EXIT.usage,
  EACCES: EXIT.usage,
  ENOTDIR: EXIT.usage,
  EROFS: EXIT.usage,
};

export interface ErrorReport {
  readonly code: string;
  readonly message: string;
  readonly exitCode: ExitCode;
  readonly facts?: CliError["facts"];
}

/** Describes an error for the user. An error without a `code` is a bug, and is reported as INTERNAL with its stack. */
export function reportOf(error: unknown): ErrorReport {
  if (!(error instanceof Error))
    return { code: "INTERNAL", message: String(error), exitCode: EXIT.brokenInvariant };
  const { code, exitCode } = error as { code?: unknown; exitCode?: unknown };
  if (typeof code !== "string") {
    return { code: "INTERNAL", message: error.stack ?? error.message, exitCode: EXIT.brokenInvariant };
  }
  const own = isExitCode(exitCode) ? exitCode : null;
  const report = { code, message: error.message, exitCode: own ?? EXIT_BY_CODE[code] ?? EXIT.refused };
  return error instanceof CliError ? { ...report, facts: error.facts } : report;
}
