import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { EXIT } from "@raftkv/base/command";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { postToLeader } from "../../connect/post-to-leader.js";
import { say, sayJson } from "../../output/output.js";
import { clusterOptions } from "../../input/shared-options.js";

async function resumeExpiry(context: Context, argv: ClusterOptions): Promise<ExitCode> {
  let wasHeld = false as boolean;
  await postToLeader<{ readonly expiryHeld: boolean }>(context, argv, {
    path: "/v1/admin/resume-expiry",
    otherwise: "expiry may still be held",
    onRows: (rows) => (wasHeld ||= rows.some(({ status }) => status?.expiryHeld === true)),
    isDone: ({ expiryHeld }) => !expiryHeld,
  });
  if (argv.json) sayJson(context, { wasHeld });
  else if (wasHeld) say(context, "resumed: overdue keys and leases expire now, and streams are trimmed");
  else say(context, "nothing was held");
  return EXIT.done;
}

export function resumeExpiryCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "resume-expiry",
    "resume expiry and stream trimming after a restore with --hold-expiry",
    (command) =>
      clusterOptions(command).example(
        "$0 admin resume-expiry",
        "overdue keys, leases and records are deleted immediately",
      ),
    chosen.runs(resumeExpiry),
  );
}
