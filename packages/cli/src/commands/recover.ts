// `raftkv recover` makes a new cluster from a survivor of a lost majority, and brings the other members back to it.
import { keyOf, parseNodeOptions } from "@raftkv/node/configuration";
import type * as NodePackage from "@raftkv/node";
import { shellWord, visible } from "@raftkv/node/visible-text";
import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode, Heading } from "@raftkv/base/command";
import { CliError, EXIT, usageError } from "@raftkv/base/command";
import { withNodeErrors } from "../base/node-errors.js";
import { asCliError } from "../input/files/backup-source.js";
import { directoryArgument } from "../input/directory-argument.js";
import { shownTimestamp } from "../input/timestamp.js";
import { wholeNumber } from "../input/numbers.js";
import { flagOption, textOption } from "../input/shared-options.js";
import { say } from "../output/output.js";
import { bytesProgress } from "../output/progress-lines.js";
import type { Progress } from "../output/progress-lines.js";
import { addressOf } from "../setup/machines.js";
import { nodeOptions, rawOptions, run, settingsText } from "./node.js";
import { updateSettingsFile } from "./snapshot/restore-node.js";

interface RecoverArguments extends Readonly<Record<string, unknown>> {
  readonly yes: boolean;
  readonly start: boolean;
  readonly force: boolean;
  readonly drill: boolean;
  readonly drillPort: string | undefined;
  readonly withoutBackup: boolean;
  readonly logFrom: string | undefined;
  readonly rejoin: string | undefined;
}

interface Job {
  readonly context: Context;
  readonly argv: RecoverArguments;
  readonly node: typeof NodePackage;
  readonly options: ReturnType<typeof parseNodeOptions>;
  /** The settings file as it was named, or null. */
  readonly config: string | null;
}

/** Says what the recovery will do to the other members. Only the operator can know whether they are really lost. */
function effectOf({ isDrill, isInPlace, record }: NodePackage.Survey): string | null {
  const others = record.members.flatMap(({ name }) => (name === record.name ? [] : name)).join(", ");
  if (isDrill)
    return `this is a drill, which stops no member. To production and its clients, ${record.name} is down meanwhile`;
  if (others === "") return null;
  return isInPlace
    ? `after this recovery, ${others} will stop as soon as they reach ${record.name}, even if they are serving. To test a failover, add --drill`
    : `${record.name} has another peer address than it had, so ${others} will not stop by themselves after this recovery`;
}

function tell({ context, node }: Job, survey: NodePackage.Survey): void {
  const effect = effectOf(survey);
  if (effect !== null) context.err.write(`warning: ${visible(effect)}\n`);
  const { end, findings, lastWrite, newest, obstacle, record } = survey;
  const lines = [
    `${record.name} is a member of the cluster whose id begins with ${record.clusterId?.slice(0, 8)}`,
    ...findings.map((line) => `  ${line}`),
  ];
  const time = lastWrite.timeMs === null ? "an unknown time" : shownTimestamp(new Date(lastWrite.timeMs));
  const noLog = survey.endsWithStore ? `the store of ${record.name}` : "the backup";
  if (obstacle === null)
    lines.push(
      `newest: ${newest === null ? noLog : `the log of ${newest}`}`,
      `kept:   every write up to ${node.positionText(end)}. The last one is from ${lastWrite.isEarlier ? "before " : ""}${time}`,
      "lost:   any later write that only a member which does not answer has. If its disk has survived, start it and look again",
    );
  for (const line of lines) say(context, visible(line));
}

/** Returns the command for a member's machine. Another member's settings are assumed to be named like this node's. */
function returnCommand(
  { argv, config, context, options }: Job,
  member: { name: string; peer: string },
  id: string,
): string {
  if (config === `/etc/raftkv/${options.name}.yaml`) {
    const host = member.peer.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1");
    return `raftkv-setup/nodes/${member.name}/install.sh --rejoin ${id} root@${host}`;
  }
  const at = config?.lastIndexOf(options.name) ?? -1;
  const theirs =
    config === null || at === -1
      ? null
      : config.slice(0, at) + member.name + config.slice(at + options.name.length);
  const guessed = theirs === null ? `SETTINGS-OF-${member.name}` : `--config ${shellWord(theirs)}`;
  const settings = member.name === options.name ? settingsText(rawOptions(argv)) : guessed;
  return `${context.commandName ?? "raftkv"} recover ${settings} --rejoin ${id} --start`;
}

function tellOfDrill(job: Job, { clusterId, members, name, restored }: NodePackage.Survey["record"]): void {
  say(
    job.context,
    `done:   ${name} is the only member of the drill's new cluster ${clusterId}, and its own data is unchanged`,
  );
  const { host, port } = job.node.withDrill(job.options).advertiseClient;
  say(
    job.context,
    `        The drill serves only at ${addressOf(host, port)}: give that to its clients as their endpoint`,
  );
  say(job.context, `next:   run ${name} as usual. To end the drill, stop it, and return it to production:`);
  for (const member of members) say(job.context, `  ${returnCommand(job, member, restored?.recovers ?? "")}`);
}

async function recover(job: Job): Promise<void> {
  const { argv, context, node, options } = job;
  const logFrom = argv.logFrom === undefined ? null : directoryArgument(context, "--log-from", argv.logFrom);
  const { drill, force, withoutBackup } = argv;
  const drillPort = argv.drillPort === undefined ? undefined : wholeNumber("--drill-port", argv.drillPort, 1);
  const sources = { options, environment: context.env, drill, drillPort, force, withoutBackup, logFrom };
  const look = async (): Promise<void> => {
    const obstacle = await node.withSurvey(sources, (survey) => (tell(job, survey), survey.obstacle));
    if (obstacle !== null) throw obstacle;
  };
  if (!argv.yes) {
    if (node.recoveredIn(options.dataDir) !== null)
      throw usageError(
        `a recovery of ${options.name} has been made, and the node has not run since: add --yes to finish it`,
        "NOT_CONFIRMED",
      );
    await look();
    throw usageError("nothing was changed: add --yes to recover", "NOT_CONFIRMED");
  }
  const bars = new Map<string, Progress>();
  const { aside, record } = await node
    .recover(sources, {
      onSurvey: (survey) => tell(job, survey),
      onProgress(doing, bytes, total) {
        for (const [other, bar] of bars) if (other !== doing) bar.end();
        if (!bars.has(doing)) bars.set(doing, bytesProgress(context, doing));
        bars.get(doing)?.at(bytes, total);
      },
    })
    .catch(async (error: NodeJS.ErrnoException) => {
      // Stopping the node may cost the majority, so any other refusal comes first.
      if (error.code === "WAL_LOCKED") await look();
      throw error;
    })
    .finally(() => bars.forEach((bar) => bar.end()));
  const id = record.clusterId as string;
  if (drill) return tellOfDrill(job, record);
  say(
    context,
    `done:   ${options.name} is the only voter of the new cluster ${id}, whose fencing tokens exceed all earlier ones`,
  );
  if (aside !== null) say(context, `        Its earlier data is kept in ${visible(aside)}`);
  const others = record.members.filter(({ name }) => name !== options.name);
  const returning =
    others.length === 0 ? "" : ", and bring each other member back, on its old machine or a new one:";
  say(context, `next:   once ${options.name} runs, restart your applications${returning}`);
  for (const member of others) say(context, `  ${returnCommand(job, member, id)}`);
  dropOldClusterId(job);
}

async function rejoin(job: Job, typedId: string): Promise<void> {
  const { argv, context, node, options } = job;
  const id = typedId.trim().toLowerCase();
  if (!/^[\da-f]{32}$/.test(id))
    throw usageError(
      `--rejoin is "${id}", but must be the cluster id that \`raftkv recover --yes\` has printed`,
    );
  if (argv.logFrom !== undefined || argv.withoutBackup || argv.drill)
    throw usageError(
      "--drill, --log-from and --without-backup apply to the survivor, and cannot be used with --rejoin",
    );
  const { aside, isAhead, isResumed } = await node.rejoin(options, id);
  const kept = aside === null ? "" : `. Its earlier data is kept in ${visible(aside)}`;
  say(context, `once it runs, ${options.name} is a member of cluster ${id}${kept}`);
  if (isAhead)
    context.err.write(
      `warning: that data may hold acknowledged writes beyond what the recovery has kept: see "Writes that turn up later" in docs/troubleshoot.md\n`,
    );
  if (isResumed !== true) dropOldClusterId(job);
}

function dropOldClusterId({ argv, config, context }: Job): void {
  const notes = config === null ? [] : updateSettingsFile(config, []);
  if (parseNodeOptions(rawOptions(argv), context.env).clusterId !== undefined)
    notes.push("the settings still name the old cluster: put --join in place of --cluster-id");
  for (const note of notes) context.err.write(`note: ${visible(note)}\n`);
}

async function runRecover(context: Context, argv: RecoverArguments): Promise<ExitCode> {
  const raw = rawOptions(argv);
  const config = raw.config ?? context.env["RAFTKV_CONFIG"] ?? null;
  if ((config ?? raw.name ?? context.env["RAFTKV_NAME"]) === undefined)
    throw usageError("give the node's settings as for node start, such as --config /etc/raftkv/n2.yaml");
  if (argv.drillPort !== undefined && !argv.drill) throw usageError("--drill-port needs --drill");
  await withNodeErrors(async () => {
    const options = parseNodeOptions(raw, context.env);
    const job = { context, argv, options, config, node: await import("@raftkv/node") };
    await (argv.rejoin === undefined ? recover(job) : rejoin(job, argv.rejoin)).catch(
      (error: Error & { code?: string }) => {
        if (error.code === "WAL_LOCKED")
          error.message = `${options.name} is running: stop it first (${error.message})`;
        throw error.name === "RecoveryError"
          ? new CliError(error.code ?? "", EXIT.refused, error.message)
          : asCliError(error);
      },
    );
  });
  return argv.start ? run(context, raw) : EXIT.done;
}

export function register(parser: Argv, chosen: Chosen, heading: Heading): Argv {
  return parser.command(
    heading.usage,
    heading.describe,
    (command) => {
      for (const [name, option] of Object.entries(nodeOptions()))
        command.option(keyOf(name), { ...option, hidden: name !== "config" });
      return command
        .option(
          "yes",
          flagOption("make the change, on a stopped node; without this, only show what would be kept"),
        )
        .option(
          "rejoin",
          textOption("on another member: set its data aside, and join the recovered cluster with this id"),
        )
        .option(
          "drill",
          flagOption("only test a failover: stop no member, write to no backup, and let the node return"),
        )
        .option("drill-port", textOption("the port at which the drill serves", "the client port plus 1000"))
        .option("start", flagOption("run the node afterwards, as node start does"))
        .option("without-backup", flagOption("go on although the backup cannot be read"))
        .option("force", flagOption("go on although a member or another cluster may hold newer writes"))
        .option("log-from", textOption("also use the log in this copy of another survivor's data directory"))
        .epilogue(
          "Give the node's settings as for node start. The command compares the node's log with the other " +
            "members' and with the backup, and refuses while the cluster has a majority. It deletes nothing.",
        )
        .example("$0 recover --config /etc/raftkv/n2.yaml", "see what a recovery on n2 would keep")
        .example("$0 recover --config /etc/raftkv/n2.yaml --yes", "recover, and print how the others return");
    },
    chosen.runs(runRecover),
  );
}
