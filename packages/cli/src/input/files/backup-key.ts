import { existsSync } from "node:fs";
import { join } from "node:path";
import { keyFileOf, openConfigFile } from "@raftkv/node/internal/light";
import type { Context } from "@raftkv/base/command";
import { usageError } from "@raftkv/base/command";
import { fileArgument } from "../directory-argument.js";

export const KEY_VARIABLE = "RAFTKV_BACKUP_KEY_FILE";

export interface KeyFileArguments {
  readonly backupKeyFile?: string | undefined;
  readonly config?: string | undefined;
}

export function keyFileInSettings(context: Context, config: string): string | null {
  const given = openConfigFile(fileArgument(context, "--config", config), undefined)?.given("backupKeyFile");
  return given ? keyFileOf(given, context) : null;
}

/**
 * Returns the key file from the first of: the flag, the variable, --config, and the client folder's setup directory.
 */
export function findKeyFile(context: Context, { backupKeyFile, config }: KeyFileArguments): string {
  if (backupKeyFile !== undefined)
    return keyFileOf({ setting: "--backup-key-file", text: backupKeyFile }, context);
  const { [KEY_VARIABLE]: text = "", RAFTKV_CLIENT_DIR: client = "" } = context.env;
  if (text.trim() !== "") return keyFileOf({ setting: KEY_VARIABLE, text }, context);
  const inSettings = config === undefined ? null : keyFileInSettings(context, config);
  if (inSettings !== null) return inSettings;
  const inSetup =
    client.trim() && join(fileArgument(context, "RAFTKV_CLIENT_DIR", client.trim()), "../../backup.key");
  if (existsSync(inSetup)) return inSetup;
  throw usageError(
    "the backup is encrypted: give --backup-key-file with the file that its nodes use, or --config with a node's settings",
  );
}
