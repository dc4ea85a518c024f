import { AS_DEPLOYED, planCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import type { Build } from "../build.js";
import { NODE_FLAGS } from "./carried.js";

/** What is stored must not depend on the variables of whoever runs the test. */
const NO_VARIABLES = Object.fromEntries(Object.keys(process.env).map((name) => [name, undefined]));

/** Prepares the one node whose directory is carried, as `folder/n1`. Nothing runs yet. */
export function prepareSingleNode(
  folder: string,
  { init }: { readonly init: boolean },
): Promise<NodeProcesses> {
  return planCluster({ ...AS_DEPLOYED, nodes: 1, dir: folder, init, flags: NODE_FLAGS, env: NO_VARIABLES });
}

/** Starts it with this build unless it runs, and returns its endpoint when it serves. @throws it ended instead. */
export async function serving(nodes: NodeProcesses, build: Build): Promise<string> {
  if (!nodes.running("n1")) nodes.spawn("n1", build.executable);
  await nodes.ready("n1");
  return nodes.endpoint("n1");
}
