import type { Auth } from "@raftkv/client";
import type { Argv } from "yargs";
import type { Context } from "@raftkv/base/command";
import { withClient } from "../../connect/cluster-request.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { clusterOptions, requiredOperand, textOption } from "../../input/shared-options.js";

export const newPasswordOption = textOption(
  "a file containing the new password, or - for standard input",
  "prompt",
);

export function namedOptions<T>(parser: Argv<T>, what: "user" | "role") {
  return clusterOptions(parser).positional("name", requiredOperand(`the ${what}'s name`));
}

export function withAuth<T>(
  context: Context,
  argv: ClusterOptions,
  body: (auth: Auth, options: { readonly timeoutMs: number }) => Promise<T>,
): Promise<T> {
  return withClient(context, argv, (client, timeoutMs) => body(client.auth, { timeoutMs }));
}
