// `raftkv setup` and its subcommands write settings and certificates into a setup directory. They change nothing on
// other machines, and instead print the commands that the user runs next. The directory holds:
//
//   ca/            the certificate authority
//   nodes/NAME/    a member's settings, its certificate, and a script that installs them on its machine
//   clients/USER/  the certificate with which a client logs in
//
// The next commands depend on where a member runs: on this machine straight from its folder, on another machine, in a
// Kubernetes pod (`kubernetesNamespace` is then not null), or embedded in a program.
import { existsSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import type { Argv } from "yargs";
import { locationOf } from "@raftkv/node/internal/light";
import { shellWord } from "@raftkv/node/visible-text";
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
import { holdsBackup } from "../input/files/backup-source.js";
import { fileArgument } from "../input/directory-argument.js";
import { parseDuration, parseLongDuration } from "../input/duration.js";
import { say, sayJson, sayTable } from "../output/output.js";
import {
  BACKUP_VARIABLES,
  backupDifferences,
  needsVariables,
  newBackup,
  setBackup,
} from "../setup/backup.js";
import { BACKUP_KEY, EMBEDDED, INSTALLER, SETTINGS_FILE } from "../setup/folders.js";
import { kubernetesInstall, kubernetesNamespace, kubernetesRenewal } from "../setup/kubernetes.js";
import { addressOf, isLocal, parseHost, parseMachines, wordsOf } from "../setup/machines.js";
import type { Machine } from "../setup/machines.js";
import { withPriorities } from "../setup/priorities.js";
import { refreshSetup } from "../setup/refresh.js";
import { restoreArguments } from "../setup/restore-from.js";
import {
  addClient,
  addMember,
  createSetup,
  readMembers,
  renew,
  runningIn,
} from "../setup/setup-directory.js";
import type { Issued, Target } from "../setup/setup-directory.js";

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

/** The parsed arguments of `setup`, or of any subcommand but `refresh`. */
interface SetupRequest extends Target {
  /** The positional arguments, joined by spaces. */
  readonly text: string;
  readonly extraHosts: readonly string[];
  readonly priorities: string | null;
  readonly backupTo: string | null;
  readonly keyFile: string | null;
  /** The location and options that the members are restored with, as words for a shell. */
  readonly restore: string | null;
  readonly isEmbedded: boolean;
  readonly isNewCa: boolean;
  /** Whether RAFTKV_ENDPOINTS is set. It overrides the client folder, and may aim the next steps elsewhere. */
  readonly hasEndpointsVariable: boolean;
  /** The name by which the suggested commands call raftkv. */
  readonly raftkv: string;
  /** The setup directory as it is shown in messages and suggested commands. */
  readonly shown: string;
}

interface Outcome {
  readonly issued: readonly Issued[];
  readonly members: readonly Machine[];
  /** The commands that the user runs next. */
  readonly next: readonly string[];
  readonly notes?: readonly string[];
}

function startCommand({ raftkv, restore, shown }: SetupRequest, machine: Machine): string {
  const file = (name: string): string => shellWord(join(shown, "nodes", machine.name, name));
  if (!isLocal(machine))
    return `${file(INSTALLER)} ${restore === null ? "" : `--restore ${restore} `}root@${machine.host}`;
  const start = `${raftkv} node start --config ${file(SETTINGS_FILE)} &`;
  return restore === null
    ? start
    : `${raftkv} backup restore ${restore} --config ${file(SETTINGS_FILE)} && { ${start} }`;
}

function backupNotes({ backupTo, raftkv, shown }: SetupRequest): string[] {
  if (backupTo === null)
    return [
      `this cluster has no backup: \`${raftkv} setup backup s3://BUCKET/PREFIX\`, or a shared directory, gives it one`,
    ];
  return [
    `keep a copy of ${join(shown, BACKUP_KEY)} away from the cluster: nothing can be restored without it`,
    ...(needsVariables(backupTo)
      ? [
          `first put the bucket's credentials into ${join(shown, BACKUP_VARIABLES)}; a node that you start yourself needs them as variables`,
        ]
      : []),
    ...(backupTo.startsWith("s3://")
      ? []
      : [`${backupTo} must exist, and all members must share it and be able to write there`]),
  ];
}

/** An embedded node takes its settings from the program, so its machine needs only the certificates. */
function copyCommand({ shown }: SetupRequest, { host, name }: Machine): string {
  const target = host.includes(":") ? `[${host}]:` : `${host}:`;
  return `scp ${shellWord(join(shown, "nodes", name))}/{ca,cert,key}.pem ${shellWord(target)}`;
}

function deployCommand(request: SetupRequest, machine: Machine): string {
  if (kubernetesNamespace([machine]) !== null) return kubernetesRenewal(request.shown);
  return request.isEmbedded ? copyCommand(request, machine) : startCommand(request, machine);
}

function firstSteps(request: SetupRequest, members: readonly Machine[]): string[] {
  if (request.isEmbedded)
    return members.filter((member) => !isLocal(member)).map((member) => copyCommand(request, member));
  const namespace = kubernetesNamespace(members);
  if (namespace !== null) return firstStepsInKubernetes(request, members, namespace);
  return [
    ...members.map((member) => startCommand(request, member)),
    ...(request.hasEndpointsVariable ? ["unset RAFTKV_ENDPOINTS"] : []),
    `export RAFTKV_CLIENT_DIR=${shellWord(join(request.directory, "clients", "root"))}`,
  ];
}

function firstStepsInKubernetes(
  request: SetupRequest,
  members: readonly Machine[],
  namespace: string,
): string[] {
  const { backupTo, restore, shown } = request;
  const outsideKubernetes = members.filter((member) => kubernetesNamespace([member]) === null);
  const starts = outsideKubernetes.map((machine) => startCommand(request, machine));
  // The manifests need a backup's location, and restore only from that one.
  const canUseManifests = backupTo !== null && (restore === null || restore === shellWord(backupTo));
  if (!canUseManifests) return starts;
  // Pods that find a backup wait for the restore Jobs, so they do not become ready.
  const wait = restore === null ? ["kubectl rollout status statefulset raftkv"] : [];
  return [...kubernetesInstall(shown, namespace, backupTo), ...wait, ...starts];
}

/** Pods and embedded nodes do not read the settings in their folders. */
function prioritized(
  { isEmbedded, priorities }: SetupRequest,
  machines: readonly Machine[],
): readonly Machine[] {
  const members = withPriorities(machines, priorities);
  const unread = members.find(
    (one) => one.leaderPriority !== undefined && (isEmbedded || kubernetesNamespace([one]) !== null),
  );
  if (unread === undefined) return members;
  throw usageError(
    `${unread.name} will not read its ${SETTINGS_FILE}: give it the variable RAFTKV_LEADER_PRIORITY`,
  );
}

async function setUpCluster(request: SetupRequest): Promise<Outcome> {
  const members = prioritized(request, parseMachines(request.text));
  const next = firstSteps(request, members);
  const issued = await createSetup(
    request,
    members,
    request.extraHosts,
    request.backupTo === null ? null : newBackup(request.backupTo, request.keyFile),
  );
  if (request.isEmbedded) writeFileSync(join(request.directory, EMBEDDED), "");
  const notes = request.isEmbedded
    ? ["pass each node's ca.pem, cert.pem and key.pem to embedNode as `tls`"]
    : backupNotes(request);
  if (
    kubernetesNamespace(members) !== null &&
    (next.length === 0 || request.extraHosts.length === 0 || request.restore !== null)
  )
    notes.push(
      "the pods need their names in --extra-hosts, and --backup-to, and a restore needs the Jobs: see docs/kubernetes.md",
    );
  if (request.backupTo !== null && request.keyFile === null && holdsBackup(request.backupTo))
    notes.push(
      `${request.backupTo} holds a backup, which this new key does not open. To restore it, run setup with --restore-from and --backup-key-file. To change its cluster's CA, run \`${request.raftkv} setup renew --new-ca\` in the old directory`,
    );
  return { issued, members, next, notes };
}

async function setUpBackup(request: SetupRequest): Promise<Outcome> {
  if (request.backupTo === null) throw usageError("give one location: a directory, or s3://BUCKET/PREFIX");
  if (request.isEmbedded)
    throw usageError("these nodes are embedded: give embedNode the settings backupTo and backupKeyFile");
  const members = await readMembers(request.directory);
  setBackup(request.directory, members, request.backupTo, request.keyFile);
  if (kubernetesNamespace(members) !== null) {
    const notes = [
      ...backupNotes(request),
      "running nodes need a restart, and running pods the steps of docs/reference/upgrading.md",
    ];
    return { issued: [], members, next: firstSteps(request, members), notes };
  }
  const next = members.filter((member) => !isLocal(member)).map((member) => startCommand(request, member));
  const notes = [...backupNotes(request), "nodes that are running need a restart afterwards, one at a time"];
  return { issued: [], members, next, notes };
}

async function setUpMember(request: SetupRequest): Promise<Outcome> {
  const [word = "", ...more] = wordsOf(request.text);
  if (more.length > 0) throw usageError("give one member: a cluster adds its members one at a time");
  // A name may be listed already, if the user has deleted that member's folder in order to get a new one.
  const others = (await readMembers(request.directory)).filter(({ name }) => !word.startsWith(`${name}=`));
  const members = prioritized(request, parseMachines(word, others));
  const [machine] = members as [Machine];
  const { host, name, peerPort, witness } = machine;
  const peer = shellWord(addressOf(host, peerPort));
  const add = `${request.raftkv} member add ${name} --peer ${peer}${witness ? " --witness" : ""}`;
  const issued = await addMember(request, others, machine, request.extraHosts);
  return { issued: [issued], members, next: [add, deployCommand(request, machine)] };
}

async function setUpClient(request: SetupRequest): Promise<Outcome> {
  const issued = await addClient(request, request.text);
  const next = issued.name === "root" ? [] : [`${request.raftkv} user add ${issued.name} --no-password`];
  return { issued: [issued], members: [], next };
}

async function renewCertificates(request: SetupRequest): Promise<Outcome> {
  const members = await readMembers(request.directory);
  const runningNames = request.isNewCa ? await runningIn(request.directory, members) : [];
  const issued = await renew(request, wordsOf(request.text), request.isNewCa, runningNames);
  const isRenewed = (member: Machine): boolean =>
    issued.some(({ kind, name }) => kind === "nodes" && name === member.name);
  // A node on this machine reads its certificate from the setup directory, so it needs no copy.
  const remoteMembers = members.filter((member) => isRenewed(member) && !isLocal(member));
  const next = remoteMembers.map((member) => deployCommand(request, member));
  if (!request.isNewCa) return { issued, members, next };
  return { issued, members, ...newCaSteps(request, remoteMembers, runningNames, next) };
}

/**
 * Everyone must trust a new CA before any node presents its certificates. The nodes that are running from this
 * directory (`runningNames`) have therefore got their files under the prefix `new-`, and the user moves them last.
 */
function newCaSteps(
  request: SetupRequest,
  remoteMembers: readonly Machine[],
  runningNames: readonly string[],
  deployCommands: readonly string[],
): Pick<Outcome, "next" | "notes"> {
  const switchCommands = [...deployCommands];
  for (const name of runningNames) {
    const path = (file: string): string => shellWord(join(request.shown, "nodes", name, file));
    const moves = ["key.pem", "cert.pem"].map((file) => `mv ${path(`new-${file}`)} ${path(file)}`);
    switchCommands.push(moves.join(" && "));
  }
  const ca = shellWord(join(request.shown, "ca", "ca.pem"));
  const trustCommands = remoteMembers.map(
    ({ host, name }) => `ssh root@${host} 'cat >> /etc/raftkv/${name}/ca.pem' < ${ca}`,
  );
  const notes = [
    `first append ${ca} to the ca.pem of every client, and give the clients their new folders at the end`,
    `the old CA is locked out once ${ca} has replaced the ca.pem of every node`,
  ];
  if (request.isEmbedded || kubernetesNamespace(remoteMembers) !== null) {
    // Only the user knows where these nodes keep their files.
    const step = `append ${ca} to the ca.pem of every node too, and once all have loaded it, replace their cert.pem and key.pem`;
    return { next: [], notes: notes.toSpliced(1, 0, step) };
  }
  if (switchCommands.length === 0) return { next: [], notes };
  return { next: [...trustCommands, "sleep 30", ...switchCommands], notes };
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
