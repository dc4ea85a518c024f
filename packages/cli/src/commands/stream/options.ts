import type { Argv } from "yargs";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { usageError } from "../../base/errors.js";
import { textArgument } from "../../input/byte-text.js";
import { clusterOptions } from "../../input/shared-options.js";

export interface StreamArguments extends ClusterOptions {
  readonly name: string;
}

export const NAME = { type: "string", demandOption: true, describe: "the stream's name" } as const;

export function streamOptions<T>(parser: Argv<T>, limit?: string) {
  return clusterOptions(parser.positional("name", NAME), limit);
}

/** Rejects an empty argument, which usually comes from an unset shell variable. @throws {CliError} USAGE. */
export function nonEmptyText(what: string, escaped: string): string {
  const text = textArgument(what, escaped);
  if (text === "") throw usageError(`${what} is empty`);
  return text;
}
