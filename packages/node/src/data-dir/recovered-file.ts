// A node remembers that its cluster was recovered, because the member that said so may be down at its next start (R38).
// The note is a file of its own, which an operator deletes to undo a recovery that was made by mistake.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { DataDirectoryError } from "../base/errors.js";
import { shellWord } from "../base/visible-text.js";
import type { NodeOptions } from "../settings/node-options.js";
import { replaceFileDurably } from "./durable-file.js";
import type { NodeRecord } from "./node-record.js";

export const RECOVERED_FILE = "recovered";
/** A process that knows the node's arguments puts them in the place of this word. */
export const OWN_SETTINGS = "SETTINGS-OF-THIS-NODE";
/** The node's process reads the time of the last write once the node has stopped, and puts it before these words. */
export const BOTH_WAYS = "Choose one of two ways";

export function saveRecovered(dataDir: string, { serverId }: NodeRecord, clusterId: string): void {
  replaceFileDurably(join(dataDir, RECOVERED_FILE), `${serverId} ${clusterId}\n`);
}

/** Returns the cluster that has replaced this server's, or null. An earlier server's note does not count. */
export function readRecovered(dataDir: string, record: NodeRecord): string | null {
  const path = join(dataDir, RECOVERED_FILE);
  const [serverId, clusterId = null] = existsSync(path) ? readFileSync(path, "utf8").trim().split(" ") : [];
  return serverId === record.serverId ? clusterId : null;
}

/** Only the operator knows whether the recovery was meant, so the message gives both ways. */
export function recoveredError(
  { dataDir, name }: Pick<NodeOptions, "dataDir" | "name">,
  clusterId: string,
): DataDirectoryError {
  return new DataDirectoryError(
    "RECOVERED",
    `the cluster of ${name} was recovered without it, so it serves no more, and keeps its data. ${BOTH_WAYS}. ` +
      `To undo the recovery and keep the old cluster, stop the recovered cluster's nodes, run \`rm ${shellWord(join(dataDir, RECOVERED_FILE))}\`, ` +
      "start this node, and go on with docs/troubleshoot.md#undo-a-recovery. " +
      `To join the recovered cluster and set this data aside, run \`raftkv recover ${OWN_SETTINGS} --rejoin ${clusterId}\` ` +
      "and start this node, or give that --rejoin to its install.sh",
  );
}
