// Does the work of each `raftkv setup` command, and works out the commands that the user runs next. Those depend on the
// `Deployment`: the members run from their folders on machines, in Kubernetes pods, or embedded in a program.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { shellWord } from "@raftkv/node/visible-text";
import { usageError } from "@raftkv/base/command";
import { holdsBackup } from "../input/files/backup-source.js";
import { BACKUP_VARIABLES, needsVariables, newBackup, setBackup } from "./backup.js";
import { BACKUP_KEY, EMBEDDED, INSTALLER, SETTINGS_FILE } from "./folders.js";
import { kubernetesInstall, kubernetesNamespace, kubernetesRenewal } from "./kubernetes.js";
import { addressOf, isLocal, parseMachines, wordsOf } from "./machines.js";
import type { Machine } from "./machines.js";
import { withPriorities } from "./priorities.js";
import { addClient, addMember, createSetup, readMembers, renew, runningIn } from "./setup-directory.js";
import type { Issued, Target } from "./setup-directory.js";

/** The parsed arguments of `setup`, or of any subcommand but `refresh`. */
export interface SetupRequest extends Target {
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

export interface Outcome {
  readonly issued: readonly Issued[];
  readonly members: readonly Machine[];
  /** The commands that the user runs next. */
  readonly next: readonly string[];
  readonly notes?: readonly string[];
}

/** A way to run members. */
interface Deployment {
  /** Whether a node reads the files that `setup` has written, at a place that `setup` knows. */
  readonly usesFolder: boolean;
  /** Returns how to start a new cluster. */
  start(request: SetupRequest, members: readonly Machine[]): { next: string[]; notes: string[] };
  /** Returns the command that brings a member its new or renewed files. */
  install(request: SetupRequest, machine: Machine): string;
}

const ON_MACHINES: Deployment = {
  usesFolder: true,
  start: (request, members) => ({
    next: [
      ...members.map((member) => startCommand(request, member)),
      ...(request.hasEndpointsVariable ? ["unset RAFTKV_ENDPOINTS"] : []),
      `export RAFTKV_CLIENT_DIR=${shellWord(join(request.directory, "clients", "root"))}`,
    ],
    notes: backupNotes(request),
  }),
  install: startCommand,
};

const IN_PODS: Deployment = {
  usesFolder: false,
  start: (request, members) => ({ next: podCommands(request, members), notes: backupNotes(request) }),
  install: ({ shown }) => kubernetesRenewal(shown),
};

const IN_A_PROGRAM: Deployment = {
  usesFolder: false,
  start: (request, members) => ({
    next: members.filter(isRemote).map((member) => copyCommand(request, member)),
    notes: ["pass each node's ca.pem, cert.pem and key.pem to embedNode as `tls`"],
  }),
  // The program may run in pods, which have their certificate in a secret.
  install: (request, machine) =>
    isPods(machine) ? kubernetesRenewal(request.shown) : copyCommand(request, machine),
};

/** Machines may be listed beside pods, so one member's deployment can differ from its cluster's. */
function deploymentOf({ isEmbedded }: SetupRequest, members: readonly Machine[]): Deployment {
  if (isEmbedded) return IN_A_PROGRAM;
  return members.some(isPods) ? IN_PODS : ON_MACHINES;
}

const isPods = (machine: Machine): boolean => kubernetesNamespace([machine]) !== null;
/** A node on this machine reads its files from the setup directory, so it needs no copy. */
const isRemote = (machine: Machine): boolean => !isLocal(machine);

function installCommands(request: SetupRequest, members: readonly Machine[]): string[] {
  return members.map((member) => deploymentOf(request, [member]).install(request, member));
}

function startCommand({ raftkv, restore, shown }: SetupRequest, machine: Machine): string {
  const file = (name: string): string => shellWord(join(shown, "nodes", machine.name, name));
  if (isRemote(machine))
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

/** Installs the manifests, and starts the members that are listed beside the pods. */
function podCommands(request: SetupRequest, members: readonly Machine[]): string[] {
  const { backupTo, restore, shown } = request;
  const namespace = kubernetesNamespace(members) as string;
  const starts = members.filter((member) => !isPods(member)).map((machine) => startCommand(request, machine));
  // The manifests need a backup's location, and restore only from that one.
  const canUseManifests = backupTo !== null && (restore === null || restore === shellWord(backupTo));
  if (!canUseManifests) return starts;
  // Pods that find a backup wait for the restore Jobs, so they do not become ready.
  const wait = restore === null ? ["kubectl rollout status statefulset raftkv"] : [];
  return [...kubernetesInstall(shown, namespace, backupTo), ...wait, ...starts];
}

function prioritized(request: SetupRequest, machines: readonly Machine[]): readonly Machine[] {
  const members = withPriorities(machines, request.priorities);
  const unread = members.find(
    (one) => one.leaderPriority !== undefined && !deploymentOf(request, [one]).usesFolder,
  );
  if (unread === undefined) return members;
  throw usageError(
    `${unread.name} will not read its ${SETTINGS_FILE}: give it the variable RAFTKV_LEADER_PRIORITY`,
  );
}

export async function setUpCluster(request: SetupRequest): Promise<Outcome> {
  const members = prioritized(request, parseMachines(request.text));
  const { next, notes } = deploymentOf(request, members).start(request, members);
  const issued = await createSetup(
    request,
    members,
    request.extraHosts,
    request.backupTo === null ? null : newBackup(request.backupTo, request.keyFile),
  );
  if (request.isEmbedded) writeFileSync(join(request.directory, EMBEDDED), "");
  if (
    members.some(isPods) &&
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

export async function setUpBackup(request: SetupRequest): Promise<Outcome> {
  if (request.backupTo === null) throw usageError("give one location: a directory, or s3://BUCKET/PREFIX");
  if (request.isEmbedded)
    throw usageError("these nodes are embedded: give embedNode the settings backupTo and backupKeyFile");
  const members = await readMembers(request.directory);
  setBackup(request.directory, members, request.backupTo, request.keyFile);
  const [next, restart] = members.some(isPods)
    ? [
        podCommands(request, members),
        "running nodes need a restart, and running pods the steps of docs/reference/upgrading.md",
      ]
    : [
        installCommands(request, members.filter(isRemote)),
        "nodes that are running need a restart afterwards, one at a time",
      ];
  return { issued: [], members, next, notes: [...backupNotes(request), restart] };
}

export async function setUpMember(request: SetupRequest): Promise<Outcome> {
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
  return { issued: [issued], members, next: [add, ...installCommands(request, members)] };
}

export async function setUpClient(request: SetupRequest): Promise<Outcome> {
  const issued = await addClient(request, request.text);
  const next = issued.name === "root" ? [] : [`${request.raftkv} user add ${issued.name} --no-password`];
  return { issued: [issued], members: [], next };
}

export async function renewCertificates(request: SetupRequest): Promise<Outcome> {
  const members = await readMembers(request.directory);
  const runningNames = request.isNewCa ? await runningIn(request.directory, members) : [];
  const issued = await renew(request, wordsOf(request.text), request.isNewCa, runningNames);
  const isRenewed = (member: Machine): boolean =>
    issued.some(({ kind, name }) => kind === "nodes" && name === member.name);
  const remoteMembers = members.filter(isRenewed).filter(isRemote);
  const next = installCommands(request, remoteMembers);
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
  if (!deploymentOf(request, remoteMembers).usesFolder) {
    // Only the user knows where these nodes keep their files.
    const step = `append ${ca} to the ca.pem of every node too, and once all have loaded it, replace their cert.pem and key.pem`;
    return { next: [], notes: notes.toSpliced(1, 0, step) };
  }
  if (switchCommands.length === 0) return { next: [], notes };
  return { next: [...trustCommands, "sleep 30", ...switchCommands], notes };
}
