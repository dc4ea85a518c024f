// A clone keeps its run id in a file, so that a supervisor's restart does not let it pass for a moved member (R41).
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { shellWord } from "../../base/visible-text.js";
import { replaceFileDurably, syncDirectory } from "./durable-file.js";
import type { NodeRecord } from "./node-record.js";

export const CLONE_FILE = "clone";

/** Returns the run id, or null if the directory is no known clone. The note of an earlier server or cluster is void. */
export function readClone(dataDir: string, record: NodeRecord): string | null {
  const path = join(dataDir, CLONE_FILE);
  const [cluster, server, runId = null] = existsSync(path) ? readFileSync(path, "utf8").split(/\s/) : [];
  return cluster === record.clusterId && server === record.serverId ? runId : null;
}

export function saveClone(dataDir: string, { clusterId, serverId }: NodeRecord, runId: string): void {
  replaceFileDurably(join(dataDir, CLONE_FILE), `${clusterId} ${serverId} ${runId}\n`);
}

export function forgetClone(dataDir: string): void {
  rmSync(join(dataDir, CLONE_FILE), { force: true });
  syncDirectory(dataDir);
}

export function cloneAdvice(dataDir: string, name: string, address: string): string {
  return (
    `another ${name} has answered at its recorded address, so this one runs from a copy: stop it. ` +
    `If it is to be the member, stop the other, and lead that address here or run \`raftkv member update ${name} --peer ${address}\`. ` +
    `If the cluster is down, run \`rm ${shellWord(join(dataDir, CLONE_FILE))}\` instead, and restart this node`
  );
}
