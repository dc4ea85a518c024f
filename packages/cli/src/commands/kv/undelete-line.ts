import type { Context } from "@raftkv/base/command";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { suggested } from "../../connect/suggestion.js";
import type { KeyArguments } from "../../input/key-arguments.js";

export interface Deletions {
  readonly since?: Date;
  readonly until: Date;
  readonly by?: string;
}

/** Returns a `kv undelete` of the given keys with fixed times, so that it means the same whenever it is run. */
export function undeleteLine(
  context: Context,
  argv: ClusterOptions & KeyArguments,
  { by, since, until }: Deletions,
  more: readonly string[] = [],
): string {
  const times = [
    ...(since === undefined ? [] : ["--since", since.toISOString()]),
    "--until",
    until.toISOString(),
  ];
  return lineOnKeys(context, argv, "undelete", [
    ...(by === undefined ? [] : ["--by", by]),
    ...times,
    ...more,
  ]);
}

/** Returns another `kv` command on the keys of this one. */
export function lineOnKeys(
  context: Context,
  argv: ClusterOptions & KeyArguments,
  command: string,
  more: readonly string[],
): string {
  const flags = [
    ...(argv.prefix ? ["--prefix"] : []),
    ...(argv.fromKey ? ["--from-key"] : []),
    ...(argv.end === undefined || argv.prefix || command === "history" ? [] : ["--range"]),
    ...(["revert", "undelete"].includes(command) && ["", "/"].includes(argv.key) ? ["--yes"] : []),
    ...(argv.keyEncoding === "raw" ? [] : ["--key-encoding", argv.keyEncoding]),
  ];
  const operands = [argv.key, ...(argv.end === undefined ? [] : [argv.end])];
  return suggested(context, argv, ["kv", ...command.split(" "), ...flags, ...more], operands);
}
