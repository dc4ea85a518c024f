import { dirname, resolve } from "node:path";
import { parseEndpointList } from "@raftkv/client/endpoints";
import { unescapeText } from "../input/arguments.js";
import { clusterIdIn } from "../cluster/cluster-id.js";
import { findCluster, readCluster, requireCluster } from "../cluster/directory.js";
import { runningNodes } from "../cluster/running.js";
import { usageError } from "../errors.js";
import { shellWord } from "../output/shell-word.js";

/** A node to talk to. The name is known when the address came from a cluster file. */
export interface Endpoint {
  readonly address: string;
  readonly name: string | null;
  /** The user named it: it is looked at, and missed, also when no member is there any more. */
  readonly isWanted: boolean;
}

/** @throws {CliError} USAGE: empty, or an address that is none. */
export function parseEndpoints(setting: string, text: string): readonly Endpoint[] {
  // The other refusal repeats the text, and this one may hold a password.
  if (text.includes("@"))
    throw usageError(`${setting} has an @, but takes addresses alone: a login has its own options`);
  // findTls judges the schemes.
  const { addresses, wrong } = parseEndpointList(text);
  if (wrong !== null || addresses.length === 0)
    throw usageError(`${setting} is "${text}", but must be HOST:PORT,… as in 127.0.0.1:7401,127.0.0.1:7402`);
  return addresses.map((address) => ({ address, name: null, isWanted: true }));
}

function endpointsOf(directory: string): readonly Endpoint[] {
  return requireCluster(directory).nodes.map(({ client, name }) => ({
    address: client,
    name,
    isWanted: false,
  }));
}

/** The cluster of this folder or one above, when the endpoints come from there and not from what the user said. */
function localCluster(
  option: string | undefined,
  env: Readonly<Record<string, string | undefined>>,
  folder: string,
): string | null {
  const variable = env["RAFTKV_ENDPOINTS"]?.trim() ?? "";
  return option === undefined && variable === "" ? findCluster(folder) : null;
}

/** Every command that talks to a cluster takes this argument; see commands/options.ts. */
export interface ClusterIdArgument {
  readonly clusterId?: string | undefined;
}

/**
 * The id that the user gave: by the option, else by RAFTKV_CLUSTER_ID; null when by neither. Quotes stay around an id
 * that comes out of an env file or of `jq`, and are no part of it.
 * @throws {CliError} USAGE: the option is empty, as when the shell variable that was to fill it is not set.
 */
export function namedCluster(
  { clusterId }: ClusterIdArgument,
  env: Readonly<Record<string, string | undefined>>,
): string | null {
  const text = clusterId === undefined ? (env["RAFTKV_CLUSTER_ID"] ?? "") : unescapeText(clusterId);
  const id = text.trim().replace(/^(["'])(.*)\1$/, "$2");
  if (id !== "") return id.toLowerCase();
  if (clusterId === undefined) return null;
  throw usageError("--cluster-id is empty, but must be the clusterId that `raftkv status --json` shows");
}

/** The id of the cluster that is meant, when it is the local one; null when it is not, or has no id yet. */
export function wantedCluster(...from: Parameters<typeof localCluster>): string | null {
  const directory = localCluster(...from);
  const state = directory === null ? null : readCluster(directory);
  return directory === null || state === null ? null : clusterIdIn(directory, state);
}

/** Returns advice if all nodes of the local cluster are down, else null. */
export function stoppedHint(...from: Parameters<typeof localCluster>): string | null {
  const directory = localCluster(...from);
  const state = directory === null ? null : readCluster(directory);
  if (directory === null || state === null || runningNodes(directory, state).length > 0) return null;
  // Without --dir, `cluster start` in this folder would make another cluster.
  const dir = findCluster(dirname(resolve(from[2]))) === directory ? ` --dir ${shellWord(directory)}` : "";
  return `no node of the cluster in ${directory} runs: \`raftkv cluster start${dir}\` resumes it`;
}

/**
 * Finds the endpoints: in the option, else in RAFTKV_ENDPOINTS, else in `.raftkv` of this folder or one above.
 * @throws {CliError} USAGE: an address is wrong; NO_ENDPOINTS: there is no cluster to talk to.
 */
export function findEndpoints(
  option: string | undefined,
  env: Readonly<Record<string, string | undefined>>,
  folder: string,
): readonly Endpoint[] {
  if (option !== undefined) return parseEndpoints("--endpoints", unescapeText(option));
  const variable = env["RAFTKV_ENDPOINTS"];
  if (variable !== undefined && variable.trim() !== "") return parseEndpoints("RAFTKV_ENDPOINTS", variable);
  const directory = localCluster(option, env, folder);
  if (directory !== null && readCluster(directory) !== null) return endpointsOf(directory);
  throw usageError(
    `no cluster to talk to: give --endpoints HOST:PORT,… or set RAFTKV_ENDPOINTS; ` +
      `there is no .raftkv in ${folder} or above either`,
    "NO_ENDPOINTS",
  );
}
