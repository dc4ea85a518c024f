import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { withClient } from "../connect/cluster-request.js";
import type { ClusterOptions } from "../connect/cluster-request.js";
import { sayDone } from "../output/output.js";
import { clusterOptions, textOption } from "../input/shared-options.js";

async function transfer(
  context: Context,
  argv: ClusterOptions & { readonly to: string | undefined },
): Promise<ExitCode> {
  const { to } = argv;
  const leader = await withClient(context, argv, (client, timeoutMs) =>
    client.members.transferLeadership({ timeoutMs, ...(to === undefined ? {} : { to }) }),
  );
  return sayDone(context, argv.json, `${leader.name} leads, in term ${leader.term}`, leader);
}

export function register(parser: Argv, chosen: Chosen): Argv {
  return parser
    .usage("$0 leader <command>\n\nManages the cluster's Raft leader.")
    .command(
      "transfer",
      "transfer leadership to another member",
      (command) =>
        clusterOptions(command)
          .option("to", textOption("the member that should become leader", "chosen by the leader"))
          .example("$0 leader transfer --to n2", "before maintenance on the leader's machine"),
      chosen.runs(transfer),
    );
}
