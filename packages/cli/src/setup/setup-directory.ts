// The directory that `raftkv setup` keeps: `ca/`, `nodes/NAME/`, `clients/NAME/`, and the member list in `members`.
import { X509Certificate } from "node:crypto";
import { existsSync, readdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { wholeCertificates } from "@raftkv/node/files";
import { usageError } from "@raftkv/base/command";
import { CLIENT_FILES } from "../connect/client-folder.js";
import { readTextFile } from "../input/files/text-file.js";
import { Authority } from "./authority.js";
import { backupFiles, readBackup } from "./backup.js";
import { REMOVED, clientFolder, membersFile, nodeFolder } from "./folders.js";
import type { Backup } from "./folders.js";
import { checkName, parseMachine, parseMachines } from "./machines.js";
import type { Machine } from "./machines.js";
import { writeAll } from "./write-all.js";
import type { Folder } from "./write-all.js";

const KINDS = ["nodes", "clients"] as const;
export const MEMBERS = "members";
const CA = { folder: "ca", cert: "ca.pem", key: "ca-key.pem" };

export interface Target {
  /** The absolute path of the setup directory. */
  readonly directory: string;
  /** The lifetime of the certificates to be signed. */
  readonly lifetimeMs: number;
}

/** A folder that has received a certificate. */
export interface Issued {
  readonly kind: (typeof KINDS)[number];
  readonly name: string;
  readonly expires: Date;
}

function issued(kind: Issued["kind"], name: string, folder: Folder): Issued {
  const { validTo } = new X509Certificate(folder[CLIENT_FILES.cert] as string);
  return { kind, name, expires: new Date(validTo) };
}

/** Reports any failure of `read` as BAD_INPUT, with the path. */
async function reading<T>(path: string, read: () => T | Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (error) {
    throw usageError(`${path} cannot be used: ${(error as Error).message}`, "BAD_INPUT");
  }
}

export function readMembers(directory: string): Promise<readonly Machine[]> {
  const path = join(directory, MEMBERS);
  if (!existsSync(path))
    throw usageError(
      `there is no ${path}: give --dir the directory that \`raftkv setup\` wrote`,
      "BAD_INPUT",
    );
  return reading(path, () => parseMachines(readTextFile(path).replaceAll(/#.*/g, "")));
}

export function readRemoved(directory: string): readonly Machine[] {
  const lines = readTextFile(join(directory, MEMBERS)).split("\n");
  // Removed members form no cluster, so a witness may be the only one.
  return lines.flatMap((line) =>
    line.startsWith(REMOVED) ? parseMachine(line.slice(REMOVED.length).trim(), []) : [],
  );
}

/** OpenSSL's errors are cryptic, so a damaged file is detected before OpenSSL sees it. */
function readCertificate(path: string): string {
  return wholeCertificates(Buffer.from(readTextFile(path))).toString();
}

function openAuthority(directory: string): Promise<Authority> {
  const folder = join(directory, CA.folder);
  return reading(`the CA in ${folder}`, () => {
    const key = readTextFile(join(folder, CA.key));
    if (!/-----BEGIN (?:EC )?PRIVATE KEY-----/.test(key))
      throw new Error(`${CA.key} must be a private key in PEM, without a passphrase`);
    return Authority.open({ cert: readCertificate(join(folder, CA.cert)), key });
  });
}

/** Creates the directory, with a new CA, a folder for each member, and a client folder for the user root. */
export async function createSetup(
  { directory, lifetimeMs }: Target,
  members: readonly Machine[],
  extraHosts: readonly string[],
  backup: Backup | null,
): Promise<readonly Issued[]> {
  const authority = await Authority.create();
  const issuing = { authority, lifetimeMs, members };
  const nodes: Record<string, Folder> = {};
  for (const member of members) nodes[member.name] = await nodeFolder(issuing, member, extraHosts, backup);
  const root = await clientFolder(issuing, "root");
  const whole = {
    // This file keeps the private keys out of a repository that happens to contain the directory.
    ".gitignore": "*\n",
    [MEMBERS]: membersFile(members),
    [CA.folder]: { [CA.cert]: authority.credentials.cert, [CA.key]: authority.credentials.key },
    ...(backup === null ? {} : backupFiles(backup)),
    nodes,
    clients: { root },
  };
  writeAll(new Map([[directory, whole]]));
  const forNodes = Object.entries(nodes).map(([name, folder]) => issued("nodes", name, folder));
  return [...forNodes, issued("clients", "root", root)];
}

/** Adds the folder of a node that joins the cluster of `others`. */
export async function addMember(
  { directory, lifetimeMs }: Target,
  others: readonly Machine[],
  machine: Machine,
  extraHosts: readonly string[],
): Promise<Issued> {
  const authority = await openAuthority(directory);
  const folder = await nodeFolder(
    { authority, lifetimeMs, members: others },
    machine,
    extraHosts,
    readBackup(directory, others),
  );
  const path = join(directory, "nodes", machine.name);
  const removed = readRemoved(directory);
  const stillRemoved = removed.filter(({ name }) => name !== machine.name);
  // A removed member's folder may hold its data, so the folder is kept under a hidden name.
  const hasOldFolder = stillRemoved.length < removed.length && existsSync(path);
  const asidePath = join(directory, "nodes", `.${machine.name}.removed-${Date.now()}`);
  if (hasOldFolder) renameSync(path, asidePath);
  try {
    const list = membersFile([...others, machine], stillRemoved);
    writeAll(new Map<string, string | Folder>().set(path, folder).set(join(directory, MEMBERS), list));
  } catch (error) {
    if (hasOldFolder) renameSync(asidePath, path);
    throw error;
  }
  return issued("nodes", machine.name, folder);
}

export async function addClient({ directory, lifetimeMs }: Target, user: string): Promise<Issued> {
  checkName(user);
  const members = await readMembers(directory);
  const folder = await clientFolder({ authority: await openAuthority(directory), lifetimeMs, members }, user);
  writeAll(new Map([[join(directory, "clients", user), folder]]));
  return issued("clients", user, folder);
}

/** Returns the members that are running from their folders in the directory. */
export async function runningIn(directory: string, members: readonly Machine[]): Promise<string[]> {
  const { requireStopped } = await import("@raftkv/node");
  const running: string[] = [];
  for (const { name } of members) {
    const dataDir = join(directory, "nodes", name, "data");
    if (existsSync(dataDir)) await requireStopped({ dataDir }).catch(() => running.push(name));
  }
  return running;
}

/**
 * Renews the certificates of the named nodes and clients, or all certificates if `names` is empty.
 * @param runningNodes would load a new CA's certificate before their clients trust it. Their new files therefore get
 * the prefix `new-`, and if there is any such node, every folder keeps trusting the old CA beside the new one.
 */
export async function renew(
  { directory, lifetimeMs }: Target,
  names: readonly string[],
  isNewCa = false,
  runningNodes: readonly string[] = [],
): Promise<Issued[]> {
  if (isNewCa && names.length > 0)
    throw usageError("--new-ca replaces all certificates, so it takes no names");
  const authority = await (isNewCa ? Authority.create() : openAuthority(directory));
  const ca = authority.credentials;
  const files = new Map<string, string>();
  const renewed: Issued[] = [];
  for (const { kind, name, path } of certificatesOf(directory, names)) {
    const { cert, key } = await reading(path, async () =>
      isNewCa
        ? authority.reissue(readCertificate(path), lifetimeMs)
        : { cert: await authority.renew(readCertificate(path), lifetimeMs), key: null },
    );
    const prefix = kind === "nodes" && runningNodes.includes(name) ? "new-" : "";
    // Only a new CA comes with new keys.
    if (key !== null) {
      const trustedCaPath = join(path, "..", CLIENT_FILES.ca);
      files.set(join(path, "..", prefix + CLIENT_FILES.key), key);
      files.set(
        trustedCaPath,
        runningNodes.length === 0 ? ca.cert : `${readTextFile(trustedCaPath).trimEnd()}\n${ca.cert}`,
      );
    }
    files.set(join(path, "..", prefix + CLIENT_FILES.cert), cert);
    renewed.push(issued(kind, name, { [CLIENT_FILES.cert]: cert }));
  }
  if (isNewCa)
    files.set(join(directory, CA.folder, CA.cert), ca.cert).set(join(directory, CA.folder, CA.key), ca.key);
  writeAll(files);
  return renewed;
}

/** Finds the certificates of the named nodes and clients, or all of them if `names` is empty. */
function certificatesOf(directory: string, names: readonly string[]) {
  const certificates = KINDS.filter((kind) => existsSync(join(directory, kind)))
    .flatMap((kind) => readdirSync(join(directory, kind)).map((name) => ({ kind, name })))
    .map((folder) => ({ ...folder, path: join(directory, folder.kind, folder.name, CLIENT_FILES.cert) }))
    .filter(({ name, path }) => !name.startsWith(".") && existsSync(path));
  const unknownName = names.find((name) => !certificates.some((folder) => folder.name === name));
  if (unknownName !== undefined || certificates.length === 0) {
    const knownNames = certificates.map(({ name }) => name).join(", ") || "none";
    throw usageError(
      `${directory} has no certificate for ${unknownName ?? "a node or client"}; it has ${knownNames}`,
    );
  }
  return names.length === 0 ? certificates : certificates.filter(({ name }) => names.includes(name));
}
