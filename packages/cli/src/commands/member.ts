import type { Client, MemberInfo } from "@raftkv/client";
import type { Argv } from "yargs";
import { isWildcard, normalAddress } from "@raftkv/launcher";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { EXIT, usageError } from "@raftkv/base/command";
import { clientFile } from "../connect/client-folder.js";
import { withClient } from "../connect/cluster-request.js";
import type { ClusterOptions } from "../connect/cluster-request.js";
import { kindOf, missingDataVoters } from "../input/member-kind.js";
import { startLine } from "./member-start.js";
import { say, sayJson, sayTable } from "../output/output.js";
import { keepSetupCurrent } from "../setup/keep-current.js";
import { findTls } from "../connect/tls-options.js";
import {
  clusterOptions,
  consistencyOption,
  flagOption,
  requiredOperand,
  textOption,
} from "../input/shared-options.js";

interface MemberArguments extends ClusterOptions {
  readonly name: string;
}

const NAME = requiredOperand("the member's name");
const force = () => flagOption("proceed even if too few of the resulting voters are alive");
const peer = () =>
  ({
    ...textOption("the address at which the other members reach it, as HOST:PORT"),
    demandOption: true,
  }) as const;

async function list(
  context: Context,
  argv: ClusterOptions & { readonly consistency: "linearizable" | "serializable" },
): Promise<ExitCode> {
  const { consistency } = argv;
  const members = await withClient(context, argv, (client, timeoutMs) =>
    client.members.list({ consistency, timeoutMs }),
  );
  if (argv.json) sayJson(context, members);
  else {
    const rows = members.map((member) => [
      member.name,
      kindOf(member, members),
      member.serverId,
      member.peer,
      member.client,
      member.alive,
      member.lag,
    ]);
    await sayTable(context, ["name", "kind", "server id", "peer", "client", "alive", "lag"], rows);
  }
  return EXIT.done;
}

/** Runs a membership change, and prints a summary or, with `--json`, the resulting members. */
async function change(
  context: Context,
  argv: ClusterOptions,
  request: (client: Client, timeoutMs: number) => Promise<readonly MemberInfo[]>,
  summarize: (members: readonly MemberInfo[]) => string,
): Promise<ExitCode> {
  const members = await withClient(context, argv, request);
  if (argv.json) sayJson(context, members);
  else say(context, summarize(members));
  await keepSetupCurrent(context, async () => members);
  return EXIT.done;
}

function peerAddress(typed: string): string {
  // Members cannot dial an IPv6 address with a zone.
  const address = typed.includes("%") ? null : normalAddress(typed);
  if (address !== null && !isWildcard(address)) return address;
  const allowed =
    address === null
      ? "HOST:PORT with a port from 1 to 65535, as in 10.0.0.4:7501"
      : "an address that others can connect to";
  throw usageError(`--peer is "${typed}", but must be ${allowed}`);
}

interface AddArguments extends MemberArguments {
  readonly peer: string;
  readonly learner: boolean;
  readonly witness: boolean;
}

async function add(context: Context, argv: AddArguments): Promise<ExitCode> {
  const { learner, name, witness } = argv;
  const address = peerAddress(argv.peer);
  const tls = findTls(argv, context);
  const hasClientFolder = clientFile(context, "endpoints") !== null;
  const whenItVotes = (members: readonly MemberInfo[]): string => {
    if (learner) return "it stays a learner until it is promoted";
    const votersMissing = witness ? missingDataVoters(members) : 0;
    // A witness gets its vote only once enough voters hold data, so that witnesses alone can never form a majority.
    return votersMissing === 0
      ? "it votes as soon as it is caught up"
      : `it votes once ${votersMissing} more ${votersMissing === 1 ? "member with data does" : "members with data do"}`;
  };
  const nextStep = (members: readonly MemberInfo[]): string => {
    const serverIdInUse = members.find((member) => member.name === name)?.serverId ?? null;
    // The other members would reject a known member that restarts with an empty directory (R25).
    if (serverIdInUse !== null)
      return `${name} is already a member, as server ${serverIdInUse}. If its directory is lost, run \`raftkv member replace ${name}\``;
    if (hasClientFolder)
      return `${name} is added, ${whenItVotes(members)}. Start it from its folder in the setup directory. If it has none yet, \`raftkv setup member\` writes one`;
    const start = startLine(name, address, { witness, tls });
    return `${name} is added, ${whenItVotes(members)}. Start it with an empty directory:\n${start}`;
  };
  return change(
    context,
    argv,
    (client, timeoutMs) => client.members.add(name, { peer: address, learner, witness, timeoutMs }),
    nextStep,
  );
}

function promote(context: Context, argv: MemberArguments & { readonly force: boolean }): Promise<ExitCode> {
  const { force: forced, name } = argv;
  return change(
    context,
    argv,
    (client, timeoutMs) => client.members.promote(name, { force: forced, timeoutMs }),
    () => `${name} votes`,
  );
}

async function update(
  context: Context,
  argv: MemberArguments & { readonly peer: string },
): Promise<ExitCode> {
  const { name } = argv;
  const address = peerAddress(argv.peer);
  return change(
    context,
    argv,
    (client, timeoutMs) => client.members.update(name, { peer: address, timeoutMs }),
    () => `the other members look for ${name} at ${address}`,
  );
}

function remove(context: Context, argv: MemberArguments & { readonly force: boolean }): Promise<ExitCode> {
  const { force: forced, name } = argv;
  return change(
    context,
    argv,
    (client, timeoutMs) => client.members.remove(name, { force: forced, timeoutMs }),
    () => `${name} is removed: its process exits, and its directory may be deleted`,
  );
}

function replace(context: Context, argv: MemberArguments): Promise<ExitCode> {
  const { name } = argv;
  const nextStep = (members: readonly MemberInfo[]): string => {
    const { peer: address = "", serverId = null } = members.find((member) => member.name === name) ?? {};
    return serverId === null
      ? `the old server of ${name} is removed. Start ${name} at ${address} with an empty directory and --auto or --join, unless it is waiting there already`
      : `${name} is already being replaced: server ${serverId} is catching up`;
  };
  return change(context, argv, (client, timeoutMs) => client.members.replace(name, { timeoutMs }), nextStep);
}

export function register(parser: Argv, chosen: Chosen): Argv {
  return parser
    .usage("$0 member <command>\n\nChanges the membership of a running cluster.")
    .command(
      "list",
      "list the members with their roles, addresses and lag",
      (command) =>
        clusterOptions(command)
          .option(
            "consistency",
            consistencyOption("linearizable asks the leader; serializable works without a majority"),
          )
          .example("$0 member list", "one row per member"),
      chosen.runs(list),
    )
    .command(
      "add <name>",
      "add a member, which you then start with --join",
      (command) =>
        clusterOptions(command)
          .positional("name", { ...NAME, describe: "the new node's name" })
          .option("peer", peer())
          .option("learner", flagOption("replicate to it, but give it no vote until it is promoted"))
          .option("witness", flagOption("add a witness, which votes and stores the log but no data"))
          .epilogue(
            "The new node starts as a learner, and becomes a voter automatically once it has nearly caught up.",
          )
          .example("$0 member add n4 --peer 10.0.0.4:7501", "also prints the command that starts the node"),
      chosen.runs(add),
    )
    .command(
      "promote <name>",
      "make a learner a voter; fails if it is far behind",
      (command) =>
        clusterOptions(command)
          .positional("name", NAME)
          .option("force", force())
          .example("$0 member promote n4", "n4 then counts towards the majority"),
      chosen.runs(promote),
    )
    .command(
      "update <name>",
      "change a member's peer address",
      (command) =>
        clusterOptions(command)
          .positional("name", NAME)
          .option("peer", peer())
          .example("$0 member update n2 --peer 10.0.0.9:7501", "then restart n2 with that address"),
      chosen.runs(update),
    )
    .command(
      "remove <name>",
      "remove a member; a leader transfers its leadership first",
      (command) =>
        clusterOptions(command)
          .positional("name", NAME)
          .option("force", force())
          .example("$0 member remove n2", "the node then exits by itself"),
      chosen.runs(remove),
    )
    .command(
      "replace <name>",
      "let an empty node take the place of a member that has lost its data",
      (command) =>
        clusterOptions(command)
          .positional("name", NAME)
          .epilogue(
            "The new node keeps the name and address, and gets the vote once it has nearly caught up.",
          )
          .example("$0 member replace n3", "then start n3 with an empty directory"),
      chosen.runs(replace),
    );
}
