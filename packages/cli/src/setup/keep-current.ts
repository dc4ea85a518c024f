import { existsSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { MemberInfo } from "@raftkv/client";
import { visible } from "@raftkv/node/visible-text";
import type { Context } from "@raftkv/base/command";
import { clientFile } from "../connect/client-folder.js";
import { withClient } from "../connect/cluster-request.js";
import type { ClusterOptions } from "../connect/cluster-request.js";

/** Returns the setup directory that contains the client folder in use, or null. */
function setupDirectoryOf(context: Context): string | null {
  const endpoints = clientFile(context, "endpoints");
  const clients = endpoints === null ? "" : dirname(dirname(endpoints));
  const directory = dirname(clients);
  const isSetup =
    basename(clients) === "clients" &&
    ["members", "nodes"].every((name) => existsSync(join(directory, name)));
  return isSetup ? directory : null;
}

/**
 * Refreshes the setup directory after a command has shown that the cluster exists, or has changed its members. The
 * command itself has succeeded by then, so a failure is only a warning.
 */
export async function keepSetupCurrent(
  context: Context,
  members: () => Promise<readonly MemberInfo[]>,
): Promise<void> {
  const directory = setupDirectoryOf(context);
  if (directory === null) return;
  const tell = (line: string): void => void context.err.write(`${visible(line)}\n`);
  try {
    const { refreshSetup } = await import("./refresh.js");
    const { changed = [], notes = [] } = (await refreshSetup(directory, await members())) ?? {};
    if (changed.length > 0) tell(`note: the folders in ${directory} now match the cluster's members`);
    for (const note of notes) tell(`warning: ${note}`);
  } catch (error) {
    tell(
      `warning: ${directory} was not brought up to date: ${(error as Error).message}; run \`raftkv setup refresh\``,
    );
  }
}

/**
 * Switches the nodes' folders to `join` once a command has shown that their cluster exists, so that machines which are
 * installed anew found no second one (R33). Later calls change nothing.
 */
export async function markSetupFounded(context: Context, argv: ClusterOptions): Promise<void> {
  const directory = setupDirectoryOf(context);
  if (directory === null || !(await import("./refresh.js")).mayFound(directory)) return;
  await keepSetupCurrent(context, () =>
    withClient(context, argv, (client, timeoutMs) => client.members.list({ timeoutMs })),
  );
}
