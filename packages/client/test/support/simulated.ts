import type { Client } from "@raftkv/client";
import { simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";

/** Runs a test with a client of a simulated cluster of one node. */
export const alone = (test: (client: Client, cluster: SimulatedCluster) => Promise<void>) =>
  simulate({ nodes: 1 }, async (cluster) => test(await cluster.connect(), cluster));

/** Returns the list to which the process warnings of the simulation are added. */
export function warningsOf({ world }: SimulatedCluster): string[] {
  const warnings: string[] = [];
  const { onLine } = world;
  world.onLine = (line) => {
    if (line.text.startsWith("warning: ")) warnings.push(line.text);
    onLine?.(line);
  };
  return warnings;
}
