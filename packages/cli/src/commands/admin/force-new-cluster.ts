import { forceNewCluster } from "@raftkv/node";
import type { Survivor } from "@raftkv/node";
import type { Context } from "../../base/context.js";
import { directoryArgument } from "../../input/directory-argument.js";
import { CliError } from "../../base/errors.js";
import { EXIT } from "../../base/exit-codes.js";
import type { ExitCode } from "../../base/exit-codes.js";
import { withNodeErrors } from "../../base/node-errors.js";
import { say, sayJson } from "../../output/output.js";

/** Describes the survivor's state, and which data a forced cluster would keep or might lose. */
function forceDescription({
  committedIndex,
  lastIndex,
  lastRevision,
  lastTerm,
  members,
  name,
  removed,
  revision,
}: Survivor): string {
  const behind = lastIndex - committedIndex;
  return [
    `${name}, from a cluster of ${members.join(", ")}`,
    ...(removed ? [`${name} was removed from that cluster, which continued without it`] : []),
    `the log on this disk ends at index ${lastIndex}, term ${lastTerm}`,
    `entries are known to be committed up to index ${committedIndex}, revision ${revision}`,
    `kept:  the whole log, up to revision ${lastRevision ?? "unknown"}, including the ${behind} later ${behind === 1 ? "entry" : "entries"}, which may never have been acknowledged`,
    "lost:  any writes that the other members acknowledged beyond this log. This node cannot tell whether there are any.",
    "       If several nodes survived, choose the one with the highest last term, and then the highest last index",
    "locks: the revisions of lost writes are given out again, so a fencing token can repeat. Stop all holders of locks first",
    "after: a single-node cluster with a new id. Old members can join it only as new members, with empty directories",
    "note:  `raftkv recover` also compares the other survivors and the backup, and keeps fencing tokens rising",
  ].join("\n");
}

interface ForceArguments {
  readonly dataDir: string;
  readonly yes: boolean;
  readonly json: boolean;
}

export async function forceCluster(context: Context, argv: ForceArguments): Promise<ExitCode> {
  const dataDir = directoryArgument(context, "--data-dir", argv.dataDir);
  let found: Survivor | null = null;
  const forced = await withNodeErrors(() =>
    forceNewCluster(dataDir, (survivor) => {
      found = survivor;
      if (!argv.json) say(context, forceDescription(survivor));
      return argv.yes;
    }),
  );
  if (forced === null) {
    if (argv.json) sayJson(context, found);
    throw new CliError("NOT_CONFIRMED", EXIT.usage, "nothing was changed: add --yes to proceed");
  }
  if (argv.json) sayJson(context, forced);
  else {
    say(context, `done:  ${forced.name} is cluster ${forced.newClusterId}`);
    say(context, "next:  start the node. If it has --cluster-id, put --join in its place");
  }
  return EXIT.done;
}
