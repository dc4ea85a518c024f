import { tmpdir } from "node:os";
import { UsageError, integer, names, number, parseValues } from "./options.js";
import { PEERS } from "./sides/index.js";
import type { NamedSide } from "./sides/index.js";
import type { SideName } from "./sides/side.js";
import { WORKLOADS } from "./workloads/index.js";
import type { Workload } from "./workloads/workload.js";

export const HELP = `Usage: npm run bench -- [options]

Runs the same heavy loads on three nodes of raftkv and of each installed peer. All clusters run at once and take turns
at each workload. Prints the medians of the rounds, their ratio, and the range of the rounds' ratios.

  --peers LIST        etcd, nats, echo (bare sockets without a log), or none   etcd,nats,echo
  --before DIR        a built checkout to compare with
  --etcd-api          etcd's Go client loads raftkv and etcd, over all endpoints
  --workloads LIST    names or prefixes, such as put or put-64                 all
  --rounds N          rounds of each workload                                  5
  --seconds S         the measured time of a round                             5
  --warmup S          the warm-up before a workload's first round              10
  --warmup-fresh S    the warm-up of a fresh cluster                           40
  --keys N            distinct keys                                            100000
  --connections LIST  the maximum: N for all sides, or SIDE=N for one          2
  --loaders N         processes that generate raftkv's load                    1
  --nodes N           nodes of each side                                       3
  --open-rate N       puts a second of the open loop                           half of etcd's best
  --quick             one short round, which only shows that everything works
  --profile DIR       writes CPU profiles of raftkv's nodes there
  --dir DIR           where the data goes; choose the disk to measure          the system's temporary folder
  --out DIR           where results.json and .html go (or etcd-api.*)          bench/results
  --help

Workloads: ${WORKLOADS.map(({ name }) => name).join(", ")}
`;

export interface BenchOptions {
  readonly peers: readonly NamedSide[];
  readonly beforeDirectory: string | null;
  readonly etcdApi: boolean;
  readonly workloads: readonly Workload[];
  readonly rounds: number;
  readonly seconds: number;
  readonly warmupSeconds: number;
  readonly freshWarmupSeconds: number;
  readonly keys: number;
  /** The maximum number of connections for each side's load. */
  readonly connectionsMax: Readonly<Record<SideName, number>>;
  readonly loaders: number;
  readonly nodes: number;
  /** The open loop's puts per second. Null selects half of etcd's best put rate. */
  readonly openRate: number | null;
  readonly quick: boolean;
  readonly profileDirectory: string | null;
  readonly directory: string;
  readonly outDirectory: string;
}

const CONNECTIONS_MAX = 1_024;
/** Two connections were close to the best choice between 1 and 32 for every side. */
const CONNECTIONS: Readonly<Record<SideName, number>> = { raftkv: 2, etcd: 2, nats: 2, echo: 2, before: 2 };
const SIDE_NAMES = Object.keys(CONNECTIONS) as SideName[];

const TEXTS = [
  "peers",
  "before",
  "workloads",
  "rounds",
  "seconds",
  "warmup",
  "warmup-fresh",
  "keys",
  "connections",
  "loaders",
  "nodes",
  "open-rate",
  "profile",
  "dir",
  "out",
];
/** The range workload reads 1,000 keys at a time. */
const KEYS_MIN = 1_000;

/** Returns null if help was requested. @throws {UsageError} */
export function parseBenchOptions(args: readonly string[]): BenchOptions | null {
  const values = parseValues(args, { texts: TEXTS, flags: ["quick", "etcd-api"] });
  if (values === null) return null;
  const quick = values["quick"] === "true";
  const given = (name: string, otherwise: string, quickly = otherwise): string =>
    values[name] ?? (quick ? quickly : otherwise);
  return {
    peers: names("peers", given("peers", "etcd,nats,echo"), [...PEERS, "echo"]) as NamedSide[],
    beforeDirectory: values["before"] ?? null,
    etcdApi: values["etcd-api"] === "true",
    workloads: workloadsOf(values["workloads"]),
    rounds: integer("rounds", given("rounds", "5", "1"), 1, 100),
    seconds: number("seconds", given("seconds", "5", "1"), 0.1, 86_400),
    warmupSeconds: number("warmup", given("warmup", "10", "0.3"), 0, 3_600),
    freshWarmupSeconds: number("warmup-fresh", given("warmup-fresh", "40", "0.5"), 0.1, 3_600),
    keys: integer("keys", given("keys", "100000", "5000"), KEYS_MIN, 1_000_000_000),
    connectionsMax: connectionsOf(values["connections"]),
    loaders: integer("loaders", given("loaders", "1"), 1, 16),
    nodes: integer("nodes", given("nodes", "3"), 1, 9),
    openRate:
      values["open-rate"] === undefined ? null : number("open-rate", values["open-rate"], 1, 10_000_000),
    quick,
    profileDirectory: values["profile"] ?? null,
    directory: given("dir", tmpdir()),
    outDirectory: given("out", "bench/results"),
  };
}

function connectionsOf(list: string | undefined): Record<SideName, number> {
  const found = { ...CONNECTIONS };
  const items = list?.split(",") ?? [];
  for (const item of items.filter((each) => !each.includes("="))) {
    for (const name of SIDE_NAMES) found[name] = integer("connections", item, 1, CONNECTIONS_MAX);
  }
  for (const item of items.filter((each) => each.includes("="))) {
    const at = item.indexOf("=");
    const [name] = names("connections", item.slice(0, at), SIDE_NAMES) as SideName[];
    if (name !== undefined)
      found[name] = integer(`connections ${name}`, item.slice(at + 1), 1, CONNECTIONS_MAX);
  }
  return found;
}

function workloadsOf(list: string | undefined): Workload[] {
  if (list === undefined) return [...WORKLOADS];
  const wanted = list.split(",");
  const isNamed = (workload: Workload, name: string): boolean =>
    workload.name === name || workload.name.startsWith(`${name}-`);
  for (const name of wanted) {
    if (WORKLOADS.some((workload) => isNamed(workload, name))) continue;
    const all = WORKLOADS.map((workload) => workload.name).join(", ");
    throw new UsageError(`--workloads: there is no "${name}"; there are ${all}`);
  }
  return WORKLOADS.filter((workload) => wanted.some((name) => isNamed(workload, name)));
}
