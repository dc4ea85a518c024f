// A node remembers that its cluster was recovered, because the member that said so may be down at its next start (R38).
// The note is a file of its own, which an operator deletes to undo a recovery that was made by mistake.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { DataDirectoryError } from "../../base/errors.js";
import { shellWord } from "../../base/visible-text.js";
import type { NodeOptions } from "../../settings/node-options.js";
import { replaceFileDurably } from "./durable-file.js";
import type { NodeRecord } from "./node-record.js";

export const RECOVERED_FILE = "recovered";

export function saveRecovered(dataDir: string, { serverId }: NodeRecord, clusterId: string): void {
  replaceFileDurably(join(dataDir, RECOVERED_FILE), `${serverId} ${clusterId}\n`);
}

/** Returns the cluster that has replaced this server's, or null. An earlier server's note does not count. */
export function readRecovered(dataDir: string, record: NodeRecord): string | null {
  const path = join(dataDir, RECOVERED_FILE);
  const [serverId, clusterId = null] = existsSync(path) ? readFileSync(path, "utf8").trim().split(" ") : [];
  return serverId === record.serverId ? clusterId : null;
}

/** The message gives both ways on, because only the operator knows whether the recovery was meant. */
export class RecoveredError extends DataDirectoryError {
  readonly clusterId: string;

  /** Only a node's own process knows its `settings`, and reads the time of its `lastWrite` once it has stopped. */
  constructor(
    { dataDir, name }: Pick<NodeOptions, "dataDir" | "name">,
    clusterId: string,
    lastWrite = "",
    settings = "SETTINGS-OF-THIS-NODE",
  ) {
    super(
      "RECOVERED",
      `the cluster of ${name} was recovered without it, so it serves no more, and keeps its data. ${lastWrite}Choose one of two ways. ` +
        `To undo the recovery and keep the old cluster, stop the recovered cluster's nodes, run \`rm ${shellWord(join(dataDir, RECOVERED_FILE))}\`, ` +
        "start this node, and go on with docs/troubleshoot.md#undo-a-recovery. " +
        `To join the recovered cluster and set this data aside, run \`raftkv recover ${settings} --rejoin ${clusterId}\` ` +
        "and start this node, or give that --rejoin to its install.sh",
    );
    this.clusterId = clusterId;
  }
}
