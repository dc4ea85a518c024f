// Decides which cluster a command talks to. The user may name its endpoints and its id. Otherwise the command uses the
// "local cluster", which `raftkv cluster start` has created in the nearest `.raftkv` directory.
import { dirname, resolve } from "node:path";
import { parseEndpointList } from "@raftkv/client/endpoints";
import { shellWord } from "@raftkv/node/visible-text";
import { clusterIdIn, findCluster, readCluster, requireCluster, runningNodes } from "@raftkv/launcher";
import { usageError } from "@raftkv/base/command";
import { CLIENT_DIR, clientFile, readEndpoints } from "./client-folder.js";

const VARIABLES = ["RAFTKV_ENDPOINTS", CLIENT_DIR];

/** A node to connect to. The name is known if the address came from a cluster file. */
export interface Endpoint {
  readonly address: string;
  readonly name: string | null;
  /** Whether the user gave this address. If so, node tables list it even when it no longer belongs to any member. */
  readonly isWanted: boolean;
}

export function parseEndpoints(setting: string, text: string): readonly Endpoint[] {
  // This check comes first because the error below echoes the text, which may contain a password.
  if (text.includes("@"))
    throw usageError(
      `${setting} has an @, but takes only addresses: use the login options for a user and password`,
    );
  // Any `http://` or `https://` is ignored here, because `findTls` checks the schemes.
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

/** Returns the directory of the nearest local cluster, or null if there is none or the user gave endpoints. */
function localCluster(
  option: string | undefined,
  env: Readonly<Record<string, string | undefined>>,
  folder: string,
): string | null {
  const hasVariable = VARIABLES.some((name) => env[name] !== undefined);
  return option === undefined && !hasVariable ? findCluster(folder) : null;
}

export interface ClusterIdArgument {
  readonly clusterId?: string | undefined;
}

/** Returns the id from --cluster-id or RAFTKV_CLUSTER_ID, without any quotes left by `jq` or an env file, or null. */
export function namedCluster(
  { clusterId }: ClusterIdArgument,
  env: Readonly<Record<string, string | undefined>>,
): string | null {
  const text = clusterId ?? env["RAFTKV_CLUSTER_ID"];
  const id = text?.trim().replace(/^(["'])(.*)\1$/, "$2");
  if (id !== "") return id?.toLowerCase() ?? null;
  const setting = clusterId === undefined ? "RAFTKV_CLUSTER_ID" : "--cluster-id";
  throw usageError(`${setting} is empty, but must be the clusterId that \`raftkv status --json\` shows`);
}

/**
 * Returns the id that the local cluster has stored, so that a command notices if another cluster has taken its ports.
 * Returns null if the user gave endpoints or there is no id yet.
 */
export function wantedCluster(...from: Parameters<typeof localCluster>): string | null {
  const directory = localCluster(...from);
  const state = directory === null ? null : readCluster(directory);
  return directory === null || state === null ? null : clusterIdIn(directory, state);
}

/** Returns advice if all nodes of the local cluster are down, and null otherwise. */
export function stoppedHint(...from: Parameters<typeof localCluster>): string | null {
  const directory = localCluster(...from);
  const state = directory === null ? null : readCluster(directory);
  if (directory === null || state === null || runningNodes(directory, state).length > 0) return null;
  // `from[2]` is the working directory. If the cluster lies above it, the advice needs --dir, or `cluster start` would
  // create a new cluster.
  const dir = findCluster(dirname(resolve(from[2]))) === directory ? ` --dir ${shellWord(directory)}` : "";
  return `no node of the cluster in ${directory} is running: \`raftkv cluster start${dir}\` resumes it`;
}

/** Returns the endpoints from the first of --endpoints, RAFTKV_ENDPOINTS, RAFTKV_CLIENT_DIR and the nearest `.raftkv`. */
export function findEndpoints(
  option: string | undefined,
  env: Readonly<Record<string, string | undefined>>,
  folder: string,
): readonly Endpoint[] {
  if (option !== undefined) return parseEndpoints("--endpoints", option);
  // A script's unset variable must not send the command to another cluster.
  const empty = VARIABLES.find((name) => env[name]?.trim() === "");
  if (empty !== undefined) throw usageError(`${empty} is empty: give it a value, or unset it`);
  const variable = env["RAFTKV_ENDPOINTS"];
  if (variable !== undefined) return parseEndpoints("RAFTKV_ENDPOINTS", variable);
  const file = clientFile({ cwd: folder, env }, "endpoints");
  if (file !== null) return parseEndpoints(file, readEndpoints(file));
  const directory = localCluster(option, env, folder);
  if (directory !== null && readCluster(directory) !== null) return endpointsOf(directory);
  throw usageError(
    `no cluster to talk to: give --endpoints HOST:PORT,… or set RAFTKV_ENDPOINTS, or RAFTKV_CLIENT_DIR after \`raftkv setup\`; ` +
      `there is no .raftkv in ${folder} or above either`,
    "NO_ENDPOINTS",
  );
}
