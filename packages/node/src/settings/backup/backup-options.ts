import { existsSync } from "node:fs";
import { KEY_FILE_ALLOWED, keyFileOf, readBackupKeys } from "./backup-keys.js";
import { locationOf } from "./backup-location.js";
import type { BackupOptions } from "../node-options.js";
import { ConfigurationError, flagOf } from "../settings.js";
import type { Settings } from "../sources.js";

export function readBackupOptions(
  settings: Settings,
  { auto, clusterId }: { readonly auto?: boolean; readonly clusterId?: string },
  dataDir: string,
): BackupOptions {
  const location = settings.given("backupTo");
  const keyFile = settings.given("backupKeyFile");
  const autoRestore = settings.isOn("autoRestore");
  const refusal = (allowed: string): Error =>
    new ConfigurationError(settings.nameOf("autoRestore"), "true", allowed);
  if (location === null) {
    if (autoRestore) throw refusal("given together with --backup-to");
    // The backup commands read RAFTKV_BACKUP_KEY_FILE too, so only a flag or a settings file shows a forgotten location.
    if (keyFile === null || keyFile.setting.startsWith("RAFTKV_")) return {};
    throw new ConfigurationError(flagOf("backupTo"), null, `without it, ${keyFile.setting} backs nothing up`);
  }
  const backupTo = locationOf(location);
  if (`${backupTo}/`.startsWith(`${dataDir}/`))
    throw new ConfigurationError(
      location.setting,
      backupTo,
      "outside the data directory, and on other disks",
    );
  if (keyFile === null) throw new ConfigurationError(flagOf("backupKeyFile"), null, KEY_FILE_ALLOWED);
  const backupKeyFile = keyFileOf(keyFile);
  const [key] = readBackupKeys(backupKeyFile, keyFile.setting);
  // The variable may have been set only for the backup commands. If it overrides the settings file with another key,
  // refuse to start, or the node might encrypt with a key that nobody has kept.
  const overridden = keyFile.setting.startsWith("RAFTKV_") ? settings.inFile("backupKeyFile") : null;
  const ownFile = overridden === null ? null : keyFileOf(overridden);
  if (ownFile !== null && existsSync(ownFile) && !readBackupKeys(ownFile)[0].equals(key))
    throw new ConfigurationError(
      keyFile.setting,
      backupKeyFile,
      `unset, or a file with the key of the settings' ${ownFile}`,
    );
  if (autoRestore && auto !== true) throw refusal("given together with --auto");
  if (autoRestore && clusterId !== undefined)
    throw refusal("given without --cluster-id, because a restored cluster has a new id");
  return { backupTo, backupKeyFile, autoRestore };
}
