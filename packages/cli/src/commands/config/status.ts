import { visible } from "@raftkv/node/visible-text";
import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { EXIT } from "@raftkv/base/command";
import { awaitRollout, lookAt, revisionOf, wayBack } from "../../config/fleet/rollout.js";
import type { Rollout } from "../../config/fleet/rollout.js";
import { warningOnce } from "../../config/follow.js";
import { withClient } from "../../connect/cluster-request.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { suggested, withEndpoints } from "../../connect/suggestion.js";
import { wholeNumber } from "../../input/numbers.js";
import { clusterOptions, flagOption, textOption } from "../../input/shared-options.js";
import { say, sayJson, sayTable } from "../../output/output.js";
import { PREFIX, prefixArgument } from "./options.js";
import { nonEmptyText } from "../../input/byte-text.js";

interface StatusArguments extends ClusterOptions {
  readonly prefix: string;
  readonly lock: string;
  readonly wait: boolean;
  readonly copies: string | undefined;
}

function undoOf(
  context: Context,
  argv: StatusArguments,
  prefix: string,
  good: number,
  isUndo: boolean,
): string {
  const line = suggested.bind(null, context, withEndpoints(context, argv));
  if (isUndo) return line(["kv", "undo", `${good + 1}`]);
  const show = line(["config", "show", "--revision", `${good}`, "--format", "yaml"], [prefix]);
  return `${show} | ${line(["config", "apply", "-", "--format", "yaml", `--into=${prefix}`, "--prune", "--yes"])}`;
}

async function status(context: Context, argv: StatusArguments): Promise<ExitCode> {
  const prefix = prefixArgument("PREFIX", argv.prefix);
  const least = argv.copies === undefined ? null : wholeNumber("--copies", argv.copies, 1);
  const watched = { prefix, lock: nonEmptyText("--lock", argv.lock), copies: least };
  let lastNews: string | null = null;
  const onLook = (look: Rollout | Error): void => {
    const news = look instanceof Error ? look.message : look.failed === null ? look.lack : null;
    if (news !== null && news !== lastNews) context.err.write(`waiting: ${visible(news)}\n`);
    lastNews = news;
  };
  const { back, failed, lack, revision, ...rollout } = await withClient(context, argv, async (client) => {
    const look = await (argv.wait ? awaitRollout(client, watched, onLook) : lookAt(client, watched));
    const newest = await revisionOf(client, prefix, look.settings);
    return { ...look, revision: newest, back: await wayBack(client, prefix, look, newest) };
  });
  const warn = warningOnce(context);
  for (const { name, overridden = [] } of rollout.copies)
    for (const variable of overridden)
      warn(`on ${name}, the variable ${variable} is set already, and wins over its setting`);
  const copies = rollout.copies.map((copy) => ({
    name: copy.name,
    revision: copy.isNewest ? (revision ?? rollout.settings.writtenAt) : copy.revision,
    state: copy.isNewest || copy.state !== "up" ? copy.state : "outdated",
  }));
  const fate = failed?.wasUp === true ? "was up with it, but" : "has failed with it:";
  const problem = failed === null ? lack : `the copy ${failed.name} ${fate} ${failed.why}`;
  const undo = back && undoOf(context, argv, prefix, back.good, back.isUndo);
  if (argv.json) {
    sayJson(context, { revision, copies, problem, undo });
  } else {
    const rows = copies.map((copy) => [copy.name, copy.revision, copy.state]);
    if (rows.length > 0) await sayTable(context, ["copy", "revision", "state"], rows);
    const release = revision === null ? "the newest release" : `revision ${revision}`;
    say(
      context,
      problem === null ? `every copy runs ${release}` : `${release} is not through: ${visible(problem)}`,
    );
    if (undo !== null) say(context, `to undo this: ${undo}`);
  }
  return problem === null ? EXIT.done : EXIT.negative;
}

export function statusCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "status <prefix>",
    "tell whether every copy runs the newest settings",
    (command) =>
      clusterOptions(
        command.positional("prefix", PREFIX),
        "the time limit for connecting, and for each request",
      )
        .option("lock", { ...textOption("the --lock of the copies' `config run`"), demandOption: true })
        .option("wait", flagOption("wait until the release is through, or has failed"))
        .option("copies", textOption("the least number of copies that must be seen", "those seen at first"))
        .epilogue(
          "The exit code is 0 only if every copy has stayed up with the newest settings, and otherwise 1.",
        )
        .example("$0 config status shop/ --lock locks/shop --wait --copies 3", "see a release to its end"),
    chosen.runs(status),
  );
}
