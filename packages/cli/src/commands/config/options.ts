import type { Argv } from "yargs";
import type { Chosen, Context } from "@raftkv/base/command";
import { usageError } from "@raftkv/base/command";
import { warningOnce } from "../../config/follow.js";
import type { Following } from "../../config/follow.js";
import { withClient } from "../../connect/cluster-request.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { textArgument } from "../../input/byte-text.js";
import { withSlash } from "../../input/key-arguments.js";
import { clusterOptions, requiredOperand, timeoutOption } from "../../input/shared-options.js";
import { CONSISTENCY } from "../kv/options.js";

export interface FollowArguments extends ClusterOptions, Pick<Following, "consistency"> {}

export const PREFIX = requiredOperand("the prefix of the settings, such as shop/");

/** An unset variable must not make a command cover the whole cluster. */
export function prefixArgument(what: string, escaped: string): string {
  if (escaped === "") throw usageError(`${what} is empty: settings need a prefix, such as shop/`);
  return withSlash(textArgument(what, escaped));
}

export function followingOf(
  context: Context,
  argv: FollowArguments,
  prefix: string,
  signal: AbortSignal,
): Following {
  const { consistency } = argv;
  return {
    prefix,
    consistency,
    signal,
    warn: warningOnce(context),
    withClient: (body) => withClient(context, argv, body),
  };
}

export function commandArgument(verb: string, { afterDashes }: Chosen): string[] {
  if ((afterDashes[0] ?? "") === "")
    throw usageError(`COMMAND is missing: raftkv config ${verb} PREFIX -- COMMAND…`);
  return afterDashes.map((word, index) => textArgument(`word ${index + 1} of COMMAND`, word));
}

export function followOptions<T>(parser: Argv<T>) {
  return clusterOptions(parser.positional("prefix", PREFIX), "the time limit for each attempt to connect")
    .option("consistency", CONSISTENCY)
    .option("grace", timeoutOption("10s", "how long to wait between SIGTERM and SIGKILL"));
}
