// The options `--revision` and `--at`, which name the state that a command reads.
import type { Client } from "@raftkv/client";
import type { Argv } from "yargs";
import type { Output } from "@raftkv/base/command";
import { usageError } from "@raftkv/base/command";
import { parseLastTimestamp, shownTimestamp } from "../input/timestamp.js";
import { wholeNumber } from "../input/numbers.js";
import { textOption } from "../input/shared-options.js";

export interface ReadPointArguments {
  readonly revision: string | undefined;
  readonly at: string | undefined;
}

/** A revision, 0 for the latest, or a time. */
export type ReadPoint = number | Date;

export function readPointOptions<T>(parser: Argv<T>, verb = "read at", otherwise = "the latest") {
  return parser
    .option("revision", textOption(`${verb} this revision`, otherwise))
    .option("at", textOption(`${verb} this time: 10m, 09:41, 2026-01-31T09:41Z`));
}

/** @throws {CliError} USAGE. */
export function readPointOf({ at, revision }: ReadPointArguments): ReadPoint {
  if (at === undefined) return revision === undefined ? 0 : wholeNumber("--revision", revision, 1);
  if (revision !== undefined) throw usageError("--at and --revision cannot be used together");
  return parseLastTimestamp("--at", at);
}

/** Returns the revision to read. For a time, it prints the parsed time and its revision on standard error. */
export async function revisionOf(output: Output, client: Client, point: ReadPoint): Promise<number> {
  if (typeof point === "number") return point;
  output.err.write(`at ${shownTimestamp(point)}`);
  try {
    const revision = await client.revisionAt(point);
    output.err.write(`, revision ${revision}`);
    return revision;
  } finally {
    output.err.write("\n");
  }
}
