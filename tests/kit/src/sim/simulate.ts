import { seed } from "../seed.js";
import { bundle } from "./bundle.js";
import { SimulatedCluster } from "./cluster.js";
import type { SimulatedClusterOptions } from "./cluster.js";
import { loadProduct } from "./product.js";
import type { Product } from "./product.js";
import { World } from "./system/world.js";
import type { Line } from "./system/world.js";

const LINES_SHOWN = 30;
/** A test that has not ended by then waits for something that will never happen. */
const TEST_MS_MAX = 60 * 60_000;

let loading: Promise<Product> | null = null;

export function formatLine({ atMs, source, text }: Line): string {
  return `${(atMs / 1000).toFixed(4).padStart(9)} s  ${source.padEnd(7)} ${text}`;
}

/**
 * Starts a simulated cluster and runs a test on it in virtual time. The test may await only things of the simulation:
 * the cluster, its clients, `until` and `pause`.
 */
export async function simulate(
  options: SimulatedClusterOptions,
  test: (cluster: SimulatedCluster) => Promise<void>,
): Promise<void> {
  const product = await (loading ??= bundle().then(loadProduct));
  const world = new World(seed());
  const cluster = new SimulatedCluster(world, product, options);
  world.at(TEST_MS_MAX, () => world.fail(new Error("the test has not ended after an hour of virtual time")));
  try {
    await world.run(cluster.driver, async () => {
      await cluster.start();
      await test(cluster);
    });
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    const story = world.lines.slice(-LINES_SHOWN).map(formatLine).join("\n");
    error.stack = product.locate(
      `${error.stack}\nThe last lines of the run with RAFTKV_SEED=${seed()}:\n${story}`,
    );
    throw error;
  }
}
