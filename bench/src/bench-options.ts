import { UsageError, among, numberIn, option } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { DIRECTORY, OUT, PROFILE, someOf } from "./command.js";
import type { SideName } from "./sides/side.js";
import { WORKLOADS } from "./workloads/index.js";
import type { Workload } from "./workloads/workload.js";

const CONNECTIONS_MAX = 1_024;
/** Two connections were close to the best choice between 1 and 32 for every side. */
const CONNECTIONS: Readonly<Record<SideName, number>> = { raftkv: 2, etcd: 2, grpc: 2, before: 2 };
const SIDE_NAMES = Object.keys(CONNECTIONS) as SideName[];

/** The range workload reads 1,000 keys at a time. */
const KEYS_MIN = 1_000;

export const ABOUT = `Runs the same heavy loads on three nodes of raftkv and of each installed peer. All clusters run at once and take turns
at each workload. Prints the medians of the rounds, their ratio, and the range of the rounds' ratios.
Writes results.json, or etcd-api.json.

Workloads: ${WORKLOADS.map(({ name }) => name).join(", ")}`;

export const QUICK = "--rounds 1 --seconds 1 --warmup 0.3 --warmup-fresh 0.5 --keys 5000";

export const OPTIONS = {
  peers: someOf("the other sides (grpc is raftkv through etcd's API)", ["etcd", "grpc"], ["etcd"]),
  before: option.text("a built checkout to compare with", null),
  etcdApi: option.flag("etcd's Go client loads raftkv and etcd, over all endpoints"),
  workloads: option.parsed("names or prefixes, such as put or put-64", "all", workloadsOf),
  rounds: option.integer("rounds of each workload", 5, 1, 100),
  seconds: option.number("the measured time of a round", 5, 0.1, 86_400),
  warmupSeconds: option.named(
    "warmup",
    option.number("seconds before a workload's first round", 10, 0, 3_600),
  ),
  freshWarmupSeconds: option.named(
    "warmup-fresh",
    option.number("seconds that warm up a fresh cluster", 40, 0.1, 3_600),
  ),
  keys: option.integer("distinct keys", 100_000, KEYS_MIN, 1e9),
  connections: option.parsed("the maximum: N for all sides, or SIDE=N for one", "2", connectionsOf),
  eachConnections: option.parsed(
    "runs each workload with each of these numbers of connections",
    "none",
    (list, flag) =>
      list === "none" ? [] : list.split(",").map((one) => numberIn(1, CONNECTIONS_MAX)(one, flag)),
  ),
  loaders: option.integer("processes that generate raftkv's load", 1, 1, 16),
  nodes: option.integer("nodes of each side", 3, 1, 9),
  openRate: option.number("puts a second of the open loop (default: half of etcd's best)", null, 1, 1e7),
  quick: option.flag("one short round, which only shows that everything works"),
  profileDirectory: PROFILE,
  directory: DIRECTORY,
  outDirectory: OUT,
};
export type BenchOptions = Values<typeof OPTIONS>;

function connectionsOf(list: string, flag: string): Record<SideName, number> {
  const found = { ...CONNECTIONS };
  const count = (text: string): number => numberIn(1, CONNECTIONS_MAX)(text, flag);
  const items = list.split(",");
  for (const item of items.filter((each) => !each.includes("=")))
    for (const name of SIDE_NAMES) found[name] = count(item);
  for (const item of items.filter((each) => each.includes("="))) {
    const at = item.indexOf("=");
    found[among(SIDE_NAMES, item.slice(0, at), flag)] = count(item.slice(at + 1));
  }
  return found;
}

function workloadsOf(list: string): Workload[] {
  if (list === "all") return [...WORKLOADS];
  const wanted = list.split(",");
  const isNamed = (workload: Workload, name: string): boolean =>
    WORKLOADS.some((each) => each.name === name)
      ? workload.name === name
      : workload.name.startsWith(`${name}-`);
  for (const name of wanted) {
    if (WORKLOADS.some((workload) => isNamed(workload, name))) continue;
    const all = WORKLOADS.map((workload) => workload.name).join(", ");
    throw new UsageError(`--workloads: there is no "${name}"; there are ${all}`);
  }
  return WORKLOADS.filter((workload) => wanted.some((name) => isNamed(workload, name)));
}
