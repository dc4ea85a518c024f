// A setup directory keeps its backup's location, key and credentials at the top, where later members find them.
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { BackupPromise } from "@raftkv/node";
import {
  changedSettings,
  keyIdOf,
  openConfigFile,
  readBackupKeys,
  s3AddressOf,
} from "@raftkv/node/internal/light";
import { usageError } from "@raftkv/base/command";
import { readTextFile } from "../input/files/text-file.js";
import { BACKUP_KEY, SETTINGS_FILE, VERIFY_EVERY, installerFiles } from "./folders.js";
import type { Backup } from "./folders.js";
import type { Machine } from "./machines.js";
import { writeAll } from "./write-all.js";

const LOCATION_FILE = "backup-to";
export const BACKUP_VARIABLES = "backup.env";

/** The variables of whoever runs `setup` are not copied, because they usually allow far more than a node needs. */
const VARIABLES_TEMPLATE = `# The credentials for the backup's bucket. Each install.sh gives them to its node.
AWS_ACCESS_KEY_ID=
AWS_SECRET_ACCESS_KEY=
`;

export const needsVariables = (location: string): boolean =>
  location.startsWith("s3://") && !s3AddressOf(location).usesRole;

export function newBackup(location: string, keyFile: string | null): Backup {
  const keys = keyFile === null ? [randomBytes(32)] : readBackupKeys(keyFile);
  return { location, key: keys.map((key) => `${key.toString("hex")}\n`).join("") };
}

function keyFilesIn(directory: string, members: readonly Machine[]): string[] {
  const folders = [directory, ...members.map(({ name }) => join(directory, "nodes", name))];
  return folders.map((folder) => join(folder, BACKUP_KEY)).filter((path) => existsSync(path));
}

/** Says where the directory differs from the backup that its cluster has. */
export function backupDifferences(
  directory: string,
  members: readonly Machine[],
  { keyId, location }: Pick<BackupPromise, "keyId" | "location">,
): string[] {
  const localLocation = existsSync(join(directory, LOCATION_FILE))
    ? readTextFile(join(directory, LOCATION_FILE)).trim()
    : "none";
  const wrongKeyFiles = keyFilesIn(directory, members).filter(
    (path) => keyIdOf(readBackupKeys(path)[0]) !== keyId,
  );
  return [
    ...(localLocation === location
      ? []
      : [`the cluster backs up to ${location}, but the location in ${directory} is ${localLocation}`]),
    ...wrongKeyFiles.map(
      (path) =>
        `${path} does not begin with the key of the cluster's backup (${keyId}): replace it with a node's key file, and keep a copy of that`,
    ),
  ];
}

/** Returns the files for the top of the directory. */
export function backupFiles({ key, location }: Backup): Record<string, string> {
  const variables = needsVariables(location) ? { [BACKUP_VARIABLES]: VARIABLES_TEMPLATE } : {};
  return { [LOCATION_FILE]: `${location}\n`, [BACKUP_KEY]: key, ...variables };
}

/**
 * Returns the text of the key file, or null if the directory has no backup. The nodes' folders are searched too, since
 * the user may have moved the top copy to a safe place, and a new key would make the backup unreadable.
 */
function keyIn(directory: string, members: readonly Machine[]): string | null {
  const [path] = keyFilesIn(directory, members);
  if (path !== undefined) return readTextFile(path);
  if (!existsSync(join(directory, LOCATION_FILE))) return null;
  throw usageError(`the backup's key is missing: put it back as ${join(directory, BACKUP_KEY)}`, "BAD_INPUT");
}

export function readBackup(directory: string, members: readonly Machine[]): Backup | null {
  const path = join(directory, LOCATION_FILE);
  if (!existsSync(path)) return null;
  return { location: readTextFile(path).trim(), key: keyIn(directory, members) ?? "" };
}

/** Takes the key from `keyFile` if that is given, or else from the directory. A random key is the last resort. */
function chooseKey(
  directory: string,
  members: readonly Machine[],
  location: string,
  keyFile: string | null,
): string {
  if (keyFile === null) return keyIn(directory, members) ?? newBackup(location, null).key;
  const keyOf = (path: string): string => newBackup(location, path).key;
  const key = keyOf(keyFile);
  const conflictingFile = keyFilesIn(directory, members).find((path) => keyOf(path) !== key);
  if (conflictingFile === undefined) return key;
  throw usageError(`${conflictingFile} holds other keys, and setup does not overwrite it`, "FILE_EXISTS");
}

/** Gives an existing directory a backup, or another location. It replaces neither a key nor credentials. */
export function setBackup(
  directory: string,
  members: readonly Machine[],
  location: string,
  keyFile: string | null,
): void {
  const key = chooseKey(directory, members, location, keyFile);
  const files = new Map<string, string>();
  const add = (folder: string, contents: Readonly<Record<string, string>>): void => {
    for (const [name, text] of Object.entries(contents)) {
      const mustPreserve = [BACKUP_KEY, BACKUP_VARIABLES].includes(name) && existsSync(join(folder, name));
      if (!mustPreserve) files.set(join(folder, name), text);
    }
  };
  add(directory, backupFiles({ location, key }));
  const changes = { "backup-to": location, "backup-key-file": `\${configDir}/${BACKUP_KEY}` };
  for (const folder of members.map(({ name }) => join(directory, "nodes", name))) {
    if (!existsSync(join(folder, SETTINGS_FILE))) continue;
    const verifyInterval =
      openConfigFile(join(folder, SETTINGS_FILE), undefined)?.given("backupVerifyMs")?.text ?? VERIFY_EVERY;
    const settings = changedSettings(join(folder, SETTINGS_FILE), {
      ...changes,
      "backup-verify-ms": verifyInterval,
    });
    // The installer of an earlier version would leave the key behind.
    add(folder, { ...installerFiles(), [BACKUP_KEY]: key, [SETTINGS_FILE]: settings });
  }
  writeAll(files);
}
