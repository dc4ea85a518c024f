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

/** Returns null until a node has started in the directory, which it does only if its ports are free. */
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
 * @param isUp whether this member's node is running, so that the address in the members' lists is its own.
 */
export function whyForeign(
  plan: Plan,
  isUp: boolean,
  greeter: { readonly clusterId: string; readonly nodeName: string; readonly members: Members },
): string | null {
  const { clusterId, members, nodeName } = greeter;
  const found = readOwnNode(plan);
  const own = found?.name === plan.name ? found : null;
  if (own?.clusterId === clusterId) return null;
  if (own === null || !isUp)
    return `node ${nodeName} answers, but may be another service's: the embedded node ${plan.name} is not running`;
  // A node without a cluster serves nothing, and there is a new handshake once it has one.
  if (clusterId === "") return null;
  // A member that has lost its disk has no cluster until it is replaced, and its service goes on meanwhile.
  const isListed = members.some(({ client, name }) => name === own.name && client === own.client);
  return own.clusterId === null && isListed ? null : `node ${nodeName} is not of the cluster of ${plan.name}`;
}
