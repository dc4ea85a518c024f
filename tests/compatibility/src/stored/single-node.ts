import { AS_DEPLOYED, planCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import type { Build } from "../build.js";
import { NODE_FLAGS } from "./carried.js";

/** Clears the environment, so that the stored data does not depend on the caller's variables. */
const NO_VARIABLES = Object.fromEntries(Object.keys(process.env).map((name) => [name, undefined]));

/** Prepares the fixture's single node in `folder/n1`, without starting it. */
export function prepareSingleNode(
  folder: string,
  { init }: { readonly init: boolean },
): Promise<NodeProcesses> {
  return planCluster({ ...AS_DEPLOYED, nodes: 1, dir: folder, init, flags: NODE_FLAGS, env: NO_VARIABLES });
}

/** Starts the node with `build` unless it is running, and returns its endpoint once it is ready. */
export async function serving(nodes: NodeProcesses, build: Build): Promise<string> {
  if (!nodes.running("n1")) nodes.spawn("n1", build.executable);
  await nodes.ready("n1");
  return nodes.endpoint("n1");
}
