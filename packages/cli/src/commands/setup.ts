// `raftkv setup` and its subcommands write settings and certificates into a setup directory. They change nothing on
// other machines, and instead print the commands that the user runs next. The directory holds:
//
//   ca/            the certificate authority
//   nodes/NAME/    a member's settings, its certificate, and a script that installs them on its machine
//   clients/USER/  the certificate with which a client logs in
import { existsSync } from "node:fs";
import { join, relative } from "node:path";
import type { Argv } from "yargs";
import { locationOf } from "@raftkv/node/internal/light";
import type { Chosen, Context, ExitCode, Heading } from "@raftkv/base/command";
import { EXIT, usageError } from "@raftkv/base/command";
import { CLIENT_DIR } from "../connect/client-folder.js";
import { withClient } from "../connect/cluster-request.js";
import type { ClusterOptions } from "../connect/cluster-request.js";
import { findEndpoints } from "../connect/endpoints.js";
import { readNodeRows } from "../connect/node-table.js";
import { findTls } from "../connect/tls-options.js";
import {
  clusterOptions,
  flagOption,
  jsonOption,
  optionWithDefault,
  textOption,
} from "../input/shared-options.js";
import { findKeyFile } from "../input/files/backup-key.js";
import { fileArgument } from "../input/directory-argument.js";
import { parseDuration, parseLongDuration } from "../input/duration.js";
import { say, sayJson, sayTable } from "../output/output.js";
import { backupDifferences } from "../setup/backup.js";
import { EMBEDDED } from "../setup/folders.js";
import { addressOf, parseHost, wordsOf } from "../setup/machines.js";
import { refreshSetup } from "../setup/refresh.js";
import { restoreArguments } from "../setup/restore-from.js";
import { readMembers } from "../setup/setup-directory.js";
import { renewCertificates, setUpBackup, setUpClient, setUpCluster, setUpMember } from "../setup/steps.js";
import type { Outcome, SetupRequest } from "../setup/steps.js";

interface Arguments {
  readonly _: readonly (string | number)[];
  readonly dir: string;
  readonly validFor: string;
  readonly extraHosts?: string | undefined;
  readonly leaderPriority?: string | undefined;
  readonly backupTo?: string | undefined;
  readonly backupKeyFile?: string | undefined;
  readonly restoreFrom?: string | undefined;
  readonly cluster?: string | undefined;
  readonly embed?: boolean;
  readonly newCa?: boolean;
  readonly json: boolean;
}

async function report(
  context: Context,
  request: SetupRequest,
  json: boolean,
  outcome: Outcome,
): Promise<void> {
  const { issued, members, next, notes = [] } = outcome;
  const folders = issued.map(({ expires, kind, name }) => {
    const member = members.find((candidate) => kind === "nodes" && candidate.name === name);
    return {
      path: join(json ? request.directory : request.shown, kind, name),
      client: member === undefined ? null : addressOf(member.host, member.clientPort),
      peer: member === undefined ? null : addressOf(member.host, member.peerPort),
      expires: expires.toISOString(),
    };
  });
  if (json) return sayJson(context, { folders, next, notes });
  const rows = folders.map(({ client, expires, path, peer }) => [path, client, peer, expires.slice(0, 10)]);
  if (rows.length === 0) say(context, `updated ${request.shown}`);
  else await sayTable(context, ["folder", "client", "peer", "expires"], rows);
  for (const note of notes) context.err.write(`note: ${note}\n`);
  if (next.length > 0) say(context, ["\nNext, run:", ...next].join("\n  "));
}

/** Asks the cluster for its members as root, with the directory's own client folder. */
async function refresh(context: Context, argv: ClusterOptions & { readonly dir: string }): Promise<ExitCode> {
  const directory = fileArgument(context, "--dir", argv.dir);
  await readMembers(directory);
  const asRoot = { ...context, env: { ...context.env, [CLIENT_DIR]: join(directory, "clients", "root") } };
  const members = await withClient(asRoot, argv, (client, timeoutMs) => client.members.list({ timeoutMs }));
  const access = { timeoutMs: parseDuration("--timeout", argv.timeout), tls: findTls(argv, asRoot) };
  const rows = await readNodeRows(findEndpoints(argv.endpoints, asRoot.env, context.cwd), access);
  const drill = rows.find(({ status }) => status?.drill);
  if (drill)
    throw usageError(`${drill.name} runs a drill, whose members are not those of ${directory}`, "BAD_INPUT");
  const refreshed = await refreshSetup(directory, members);
  if (refreshed === null) {
    const names = members.map(({ name }) => name).join(", ");
    throw usageError(`${directory} has a folder for none of the cluster's members (${names})`, "BAD_INPUT");
  }
  const { changed, notes } = refreshed;
  const [clusterBackup] = rows.flatMap(({ status }) => status?.backupPromise ?? []);
  const differences = clusterBackup
    ? backupDifferences(directory, await readMembers(directory), clusterBackup)
    : [];
  for (const note of [...notes, ...differences]) context.err.write(`warning: ${note}\n`);
  if (argv.json) sayJson(context, { changed });
  else say(context, changed.map((path) => `updated ${path}`).join("\n") || `${directory} is up to date`);
  return EXIT.done;
}

const dirOption = optionWithDefault("the directory for the CA and the folders", "raftkv-setup");

/** @param commandWords how many words of `argv._` name the command: 1 for `setup`, and 2 for a subcommand. */
async function parseRequest(context: Context, argv: Arguments, commandWords: number): Promise<SetupRequest> {
  const { backupKeyFile, restoreFrom: location } = argv;
  const urlOf = (text: string): string => locationOf({ setting: "the backup's location", text }, context);
  const backupTo = argv.backupTo === undefined ? null : urlOf(argv.backupTo);
  if (argv.embed === true && backupTo !== null)
    throw usageError("--embed takes no --backup-to: give embedNode the settings backupTo and backupKeyFile");
  const needsKey = (backupKeyFile ?? location) !== undefined;
  if (needsKey && backupTo === null)
    throw usageError(
      "give --backup-to as well: the old location for a cluster that is lost, and a new one for a copy",
    );
  const directory = fileArgument(context, "--dir", argv.dir);
  const relativePath = relative(context.cwd, directory);
  return {
    directory,
    lifetimeMs: parseLongDuration("--valid-for", argv.validFor),
    text: argv._.slice(commandWords).join(" "),
    extraHosts: wordsOf(argv.extraHosts ?? "").map(parseHost),
    priorities: argv.leaderPriority ?? null,
    backupTo,
    keyFile: needsKey ? findKeyFile(context, argv) : null,
    restore:
      location === undefined
        ? null
        : await restoreArguments(
            context,
            { backupKeyFile, location, cluster: argv.cluster },
            urlOf(location),
            urlOf(location) !== backupTo,
          ),
    isEmbedded: argv.embed === true || existsSync(join(directory, EMBEDDED)),
    isNewCa: argv.newCa === true,
    hasEndpointsVariable: context.env["RAFTKV_ENDPOINTS"] !== undefined,
    raftkv: context.commandName ?? "raftkv",
    // A shell would read a path that starts with a dash as an option, and one with `=` as an assignment.
    shown: /^\w[^=]*$/.test(relativePath) ? relativePath : directory,
  };
}

/** The parser keeps only the last of several positional values, so the commands read their words from `argv._`. */
function setupOptions<T>(parser: Argv<T>, usage: string) {
  return parser
    .usage(`$0 setup ${usage}`)
    .strict(false)
    .strictOptions()
    .option("dir", dirOption)
    .option("valid-for", optionWithDefault("the lifetime of the certificates, up to 3650d", "365d"))
    .option("json", jsonOption);
}

const extraHostsOption = {
  ...textOption("more names or addresses for the nodes' certificates, such as a load balancer's: HOST,…"),
  global: false,
} as const;

const priorityOption = {
  ...textOption("which members should lead, from 0 to 10, where the others have 5: NAME=NUMBER,…"),
  global: false,
} as const;

const keyOption = {
  ...textOption("the backup's key that you have kept", "a new key"),
  global: false,
} as const;

export function register(parser: Argv, chosen: Chosen, heading: Heading): Argv {
  const runWith = (work: (request: SetupRequest) => Promise<Outcome>, argv: Arguments): void =>
    chosen.runs(async (context) => {
      const request = await parseRequest(context, argv, work === setUpCluster ? 1 : 2);
      await report(context, request, argv.json, await work(request));
      return EXIT.done;
    })(argv);
  const subcommands = (setup: Argv): Argv =>
    setup
      .command(
        "member",
        "write the folder of a node that joins the cluster",
        (command) =>
          setupOptions(command, "member NAME=HOST")
            .option("extra-hosts", extraHostsOption)
            .option("leader-priority", priorityOption)
            .example("$0 setup member n4=10.0.0.4", "prints the commands that add and start n4"),
        (argv) => runWith(setUpMember, argv),
      )
      .command(
        "client",
        "write a client folder whose certificate logs in as a user",
        (command) => setupOptions(command, "client USER").example("$0 setup client billing", "for a service"),
        (argv) => runWith(setUpClient, argv),
      )
      .command(
        "backup",
        "give the nodes' folders a continuous backup",
        (command) =>
          setupOptions(command, "backup LOCATION")
            .hide("valid-for")
            .option("backup-key-file", keyOption)
            .example(
              "$0 setup backup s3://acme-backups/shop",
              "prints the commands that bring it to the machines",
            ),
        (argv) =>
          runWith(setUpBackup, { ...argv, backupTo: argv._.length === 3 ? String(argv._[2]) : undefined }),
      )
      .command(
        "renew",
        "renew certificates in place",
        (command) =>
          setupOptions(command, "renew [NAME…]")
            .option(
              "new-ca",
              flagOption("replace the CA and all private keys; settings and the backup's key stay"),
            )
            .example("$0 setup renew", "renew the certificates of all nodes and clients")
            .example("$0 setup renew n1 billing", "renew only these two"),
        (argv) => runWith(renewCertificates, argv),
      )
      .command(
        "refresh",
        "update the folders from the running cluster's members",
        (command) =>
          clusterOptions(command)
            .usage("$0 setup refresh")
            .strict()
            .option("dir", dirOption)
            .example(
              "$0 setup refresh",
              "after the members were changed without this directory's client folder",
            ),
        chosen.runs(refresh),
      );
  return parser.command(
    heading.usage,
    heading.describe,
    (command) =>
      setupOptions(
        subcommands(command),
        "NAME=HOST…\n\nWrites the settings and certificates of a new cluster.",
      )
        .option("extra-hosts", extraHostsOption)
        .option("leader-priority", priorityOption)
        .option("embed", {
          ...flagOption("print the steps for nodes that a service runs with embedNode"),
          global: false,
        })
        .option("backup-to", {
          ...textOption(
            "back up continuously to s3://BUCKET/PREFIX, or to a directory that all members share",
          ),
          global: false,
        })
        .option("backup-key-file", keyOption)
        .option("restore-from", {
          ...textOption("print the commands that start the cluster from this backup"),
          global: false,
        })
        .option("cluster", {
          ...textOption("with --restore-from: the beginning of a cluster's id, if there are several"),
          implies: "restore-from",
          global: false,
        })
        .epilogue(
          "HOST may be followed by :PORT for clients (7401), :PEER_PORT (PORT + 100) and /witness. " +
            "An IPv6 address needs brackets if it has a port.",
        )
        .example("$0 setup n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3", "three machines")
        .example("$0 setup n1=db1 n2=db2 n3=db3 --backup-to s3://acme-backups/shop", "with a backup")
        .example("$0 setup n1=localhost n2=localhost n3=localhost", "three nodes on this machine"),
    (argv) => runWith(setUpCluster, argv),
  );
}
