// A service identifies its node by the node's data directory, because any process may answer at the node's address.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Plan } from "./options.js";

export interface OwnNode {
  readonly name: string;
  /** Null until the node has a cluster. */
  readonly clusterId: string | null;
  /** The client address with which the node last started. */
  readonly client: string | null;
}

type Members = readonly { readonly name: string; readonly client: string | null }[];

/** Reads the node's identity file. Returns null until a node has started there, which needs its ports to be free. */
export function readOwnNode({ dataDir }: Plan): OwnNode | null {
  try {
    const text = readFileSync(join(dataDir, "node.json"), "utf8");
    const { clusterId, members, name } = JSON.parse(text) as Omit<OwnNode, "client"> & { members: Members };
    return { name, clusterId, client: members.find((member) => member.name === name)?.client ?? null };
  } catch {
    return null;
  }
}

/**
 * Returns null if the node that answered a client's handshake belongs to this member's cluster, and otherwise the
 * reason to reject it (C14).
 * @param isOwnNodeUp whether this member's node is running. Only then is its address known to be this service's.
 */
export function whyForeign(
  plan: Plan,
  isOwnNodeUp: boolean,
  welcome: { readonly clusterId: string; readonly nodeName: string; readonly members: Members },
): string | null {
  const { clusterId, members, nodeName } = welcome;
  const stored = readOwnNode(plan);
  const own = stored?.name === plan.name ? stored : null;
  if (own?.clusterId === clusterId) return null;
  if (own === null || !isOwnNodeUp)
    return `node ${nodeName} answers, but may be another service's: the embedded node ${plan.name} is not running`;
  // An empty id means that the answering node has no cluster. It serves nothing until a new handshake, so it may pass.
  if (clusterId === "") return null;
  // A member that has lost its disk has no cluster id until it is replaced. Its service must go on meanwhile, so it
  // accepts a cluster that lists this member's name and address.
  const isListed = members.some(({ client, name }) => name === own.name && client === own.client);
  return own.clusterId === null && isListed ? null : `node ${nodeName} is not of the cluster of ${plan.name}`;
}
