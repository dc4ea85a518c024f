import { LOG_FORMAT } from "@raftkv/fsm";
import type { NodeStatus } from "@raftkv/node";
import { seeds } from "../seed.js";
import { until } from "../until.js";
import { bundle } from "./bundle.js";
import type { Bundle } from "./bundle.js";
import { SimulatedCluster } from "./cluster.js";
import type { SimulatedClusterOptions } from "./cluster.js";
import { HEALTH, HEALTH_IMPORTS } from "./health.js";
import { loadProduct } from "./product.js";
import type { Product, Tuning } from "./product.js";
import { World } from "./system/world.js";
import type { Line } from "./system/world.js";

const LINES_SHOWN = 30;
/** A test that has not ended by then waits for something that will never happen. */
const TEST_MS_MAX = 60 * 60_000;

/** `leader` is the leader's status when the test begins. */
type Test = (cluster: SimulatedCluster, leader: NodeStatus) => Promise<void>;

interface Options extends SimulatedClusterOptions {
  /** Tests that pass the same object share one loaded product. */
  readonly tuning?: Tuning;
  /** The source file of a further module, such as `HEALTH`. Its exports become `cluster.product.guest`. */
  readonly guest?: string;
}

const UNTUNED: Tuning = {};
/** The bundle for each guest, and the products that have been loaded from it. */
const bundles = new Map<string | undefined, { built: Promise<Bundle>; products: WeakMap<Tuning, Product> }>();

async function productFor({ guest, tuning = UNTUNED }: Options): Promise<Product> {
  const known = bundles.get(guest) ?? { built: bundle({ guest }), products: new WeakMap() };
  bundles.set(guest, known);
  const built = await known.built;
  const product =
    known.products.get(tuning) ?? loadProduct(built, guest === HEALTH ? HEALTH_IMPORTS : {}, tuning);
  known.products.set(tuning, product);
  return product;
}

export function formatLine({ atMs, source, text }: Line): string {
  return `${(atMs / 1000).toFixed(4).padStart(9)} s  ${source.padEnd(7)} ${text}`;
}

/**
 * Starts a simulated cluster and runs a test on it in virtual time. The test may await only things of the simulation:
 * the cluster, its clients, `until` and `pause`. It must hold for every seed, and `RAFTKV_SEEDS=N` tries N of them.
 */
export async function simulate(options: Options, test: Test): Promise<void> {
  const product = await productFor(options);
  const count = process.env["RAFTKV_SEEDS"]?.trim() || "1";
  if (!/^[1-9]\d*$/.test(count))
    throw new Error(`RAFTKV_SEEDS is "${count}", but must be a whole number from 1`);
  for (const seed of seeds(Number(count))) await runSeed(product, seed, options, test);
}

async function runSeed(
  product: Product,
  seed: number,
  options: SimulatedClusterOptions,
  test: Test,
): Promise<void> {
  const world = new World(seed);
  const cluster = new SimulatedCluster(world, product, options);
  world.at(TEST_MS_MAX, () => world.fail(new Error("the test has not ended after an hour of virtual time")));
  try {
    await world.run(cluster.driver, async () => test(cluster, await form(cluster, options)));
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    const story = world.lines.slice(-LINES_SHOWN).map(formatLine).join("\n");
    error.stack = product.locate(
      `${error.stack}\nThe last lines of the run with RAFTKV_SEED=${seed}:\n${story}`,
    );
    throw error;
  }
}

/** Starts the nodes, and waits until a member with data leads and the log has the newest format that all members know. */
async function form(cluster: SimulatedCluster, { hasGrown }: SimulatedClusterOptions): Promise<NodeStatus> {
  const format = Math.min(...cluster.names.map((name) => cluster.partsOf.get(name)?.logFormat ?? LOG_FORMAT));
  await (hasGrown === true ? cluster.grow() : cluster.start());
  await until(`the log has format ${format}`, async () => (await cluster.leader()).logFormat === format);
  return cluster.settled();
}
