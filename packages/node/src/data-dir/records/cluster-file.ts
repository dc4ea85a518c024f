import { existsSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import type { InitialMember, NodeOptions } from "../../settings/node-options.js";
import { parseMembers } from "../../settings/options.js";
import { replaceFileDurably } from "./durable-file.js";
import { createDirectory } from "../identity.js";
import type { MemberRecord, NodeRecord } from "./node-record.js";

export interface KnownCluster {
  readonly clusterId: string;
  readonly members: readonly InitialMember[];
}

/** Returns the member's entry in `--initial-cluster`. */
export function entryOf({ name, peer, witness }: Pick<MemberRecord, "name" | "peer" | "witness">): string {
  return `${name}=${peer}${witness ? "/witness" : ""}`;
}

/** Whether the node has belonged to a cluster before. Even a damaged file proves that (R33). */
export function hasHadCluster({ clusterFile }: Pick<NodeOptions, "clusterFile">): boolean {
  return clusterFile !== undefined && existsSync(clusterFile);
}

/** Returns the cluster that the node last belonged to, or null if the file is missing or unusable. */
export function readClusterFile({ clusterFile }: Pick<NodeOptions, "clusterFile">): KnownCluster | null {
  if (clusterFile === undefined) return null;
  try {
    const found = JSON.parse(readFileSync(clusterFile, "utf8")) as Omit<KnownCluster, "members"> & {
      members: string[];
    };
    const members = parseMembers(found.members.join());
    return members === null ? null : { ...found, members };
  } catch {
    return null;
  }
}

/** Keeps `--cluster-file` current. The file lies outside the data directory, so it outlives the loss of the data. */
export class ClusterFile {
  readonly #path: string | undefined;
  readonly #warn: (message: string) => void;
  #text: string | null = null;
  #hasSeenLeader = false;

  constructor({ clusterFile }: Pick<NodeOptions, "clusterFile">, warn: (message: string) => void) {
    this.#path = clusterFile;
    this.#warn = warn;
  }

  /**
   * Records the cluster and its members. Nothing is written until a leader has been seen, because founding members that
   * have elected none may still have to start over (R31).
   */
  keep({ clusterId, members }: NodeRecord, hasLeader: boolean): void {
    this.#hasSeenLeader ||= hasLeader;
    if (this.#path === undefined || !this.#hasSeenLeader) return;
    const text = `${JSON.stringify({ clusterId, members: members.map(entryOf) }, null, 2)}\n`;
    if (text === this.#text) return;
    try {
      createDirectory(dirname(this.#path));
      replaceFileDurably(this.#path, text);
      this.#text = text;
    } catch (error) {
      this.#warn(
        `--cluster-file cannot be written, so this node may form a new cluster if it loses its data: ${(error as Error).message}`,
      );
    }
  }
}
