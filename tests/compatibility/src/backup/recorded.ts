import { join } from "node:path";
import { ROOT, TODAY } from "../build.js";

/** Each archive holds a location named `backups`, its `backup.key` and `expected.json`. */
export const RECORDED = [
  "0.4.0",
  "0.5.0",
  "0.6.0",
  "0.7.0",
  "0.8.0",
  "0.9.0",
  "0.10.0",
  "0.11.0",
  "0.12.0",
  "0.13.0",
].map((version) => ({
  version,
  archive: join(ROOT, "tests", "compatibility", "carried", version, "backup.tar.gz"),
}));

export interface Expected {
  /** The running cluster's hash of its keys and values at some revisions. */
  readonly hashes: Readonly<Record<string, string>>;
  readonly streams: unknown;
  readonly logins: unknown;
  /** These are the lines that `backup changes --json` printed. */
  readonly changes: readonly object[];
}

/** Runs a command on the backup in `folder`, and returns its lines of JSON. */
export async function askBackup(
  folder: string,
  command: string,
  ...more: string[]
): Promise<Record<string, unknown>[]> {
  const args = [...command.split(" "), join(folder, "backups"), ...more, "--json"];
  const env = { RAFTKV_BACKUP_KEY_FILE: join(folder, "backup.key") };
  const { exitCode, stderr, stdout } = await TODAY.command(args, { env });
  if (exitCode !== 0) throw new Error(`${command} ended with ${exitCode}: ${stderr}${stdout}`);
  return stdout
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line) as Record<string, unknown>);
}
