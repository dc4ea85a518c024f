import type { Auth } from "@raftkv/client";
import type { Argv } from "yargs";
import type { Context, ExitCode } from "@raftkv/base/command";
import { EXIT } from "@raftkv/base/command";
import { withClient } from "../../connect/cluster-request.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { say, sayJson } from "../../output/output.js";
import { clusterOptions, textOption } from "../../input/shared-options.js";

export const newPasswordOption = textOption(
  "a file containing the new password, or - for standard input",
  "prompt",
);

export function namedOptions<T>(parser: Argv<T>, what: "user" | "role") {
  return clusterOptions(parser).positional("name", {
    type: "string",
    demandOption: true,
    describe: `the ${what}'s name`,
  });
}

export function withAuth<T>(
  context: Context,
  argv: ClusterOptions,
  body: (auth: Auth, options: { readonly timeoutMs: number }) => Promise<T>,
): Promise<T> {
  return withClient(context, argv, (client, timeoutMs) => body(client.auth, { timeoutMs }));
}

export function sayDone(context: Context, json: boolean, text: string, facts: object): ExitCode {
  if (json) sayJson(context, facts);
  else say(context, text);
  return EXIT.done;
}
