// `npm run bench report`: runs the benchmarks behind docs/performance.md, and writes their tables into the page.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { UsageError, option } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { runCommand } from "./command.js";
import type { DistanceResults } from "./report/distance-table.js";
import type { FailoverResults } from "./report/failover-table.js";
import { loadResults } from "./report/files.js";
import type { LargeResults } from "./report/large-table.js";
import type { LightResults } from "./report/light-table.js";
import {
  distanceSection,
  failoverSection,
  heavySection,
  largeSection,
  lightSection,
  machineSection,
  queueSection,
  withSection,
} from "./report/page.js";
import type { PartResults } from "./report/page.js";
import type { Results } from "./report/results.js";

const HEAVY =
  "--workloads put-1,put-256,get-1,get-256 --keys 20000 --rounds 3 --seconds 5 --warmup 4 --warmup-fresh 20";

/** The runs behind the page. `name` is the benchmark's name for `npm run bench`. */
const RUNS = {
  light: { name: "light", script: "light/main.js", args: "--rounds 3" },
  heavy: { name: "compare", script: "bench.js", args: `${HEAVY} --peers etcd,echo` },
  "etcd-api": { name: "compare", script: "bench.js", args: `${HEAVY} --peers etcd --etcd-api` },
  failover: { name: "failover", script: "failover.js", args: "--harms kill,stop --times 3 --after 4" },
  large: { name: "large", script: "large/main.js", args: "--rounds 3 --memory 512MiB" },
  distance: { name: "distance", script: "distance/main.js", args: "--rounds 3" },
  queue: { name: "queue", script: "queue/main.js", args: "--parts bullmq --warmup 8" },
};
type RunName = keyof typeof RUNS;

const RUN_NAMES = Object.keys(RUNS) as RunName[];

const OPTIONS = {
  measure: option.list("first makes these runs", [], [...RUN_NAMES, "all", "none"]),
  node: option.text("Node.js programs for the light loads (default: the one that runs this)", null),
  from: option.text("where the results are", "bench/results"),
  doc: option.text("the page", "docs/performance.md"),
};

const ABOUT = `Writes the tables of docs/performance.md from saved results. A table without results stays as it is.

The runs use the etcd and kube-apiserver on the PATH:
${Object.entries(RUNS)
  .map(([run, { name, args }]) => `  ${run.padEnd(10)}npm run bench ${name} -- ${args}`)
  .join("\n")}`;

async function main(
  { measure, node, from, doc }: Values<typeof OPTIONS>,
  signal: AbortSignal,
): Promise<number> {
  for (const run of RUN_NAMES.filter((name) => measure.includes(name) || measure.includes("all"))) {
    const more = run === "light" && node !== null ? ["--node", node] : [];
    await execute(run, [...more, "--out", from], signal);
  }
  const sections = sectionsOf(from);
  let page = readFileSync(doc, "utf8");
  for (const [name, text] of sections) page = withSection(page, name, text);
  writeFileSync(doc, page);
  process.stdout.write(`${doc} has new sections: ${[...sections.keys()].join(", ")}\n`);
  return 0;
}

/** Waits for the benchmark's exit even after Ctrl-C, because the benchmark has clusters to remove. */
async function execute(run: RunName, more: readonly string[], signal: AbortSignal): Promise<void> {
  const { args, script } = RUNS[run];
  const path = fileURLToPath(new URL(script, import.meta.url));
  const child = spawn(process.execPath, [path, ...args.split(" "), ...more], { stdio: "inherit" });
  signal.addEventListener("abort", () => child.kill("SIGINT"), { once: true });
  const [code] = (await once(child, "exit")) as [number | null];
  if (code !== 0) throw new Error(`the run "${run}" failed; --measure can repeat it and the runs after it`);
}

function sectionsOf(directory: string): Map<string, string> {
  const light = loadResults(directory, "light") as LightResults | null;
  const heavy = loadResults(directory, "results") as Results | null;
  const etcdApi = loadResults(directory, "etcd-api") as Results | null;
  const failover = loadResults(directory, "failover") as FailoverResults | null;
  const large = loadResults(directory, "large") as LargeResults | null;
  const distance = loadResults(directory, "distance") as DistanceResults | null;
  const queue = loadResults(directory, "queue-bullmq") as PartResults | null;
  const runs = [light, heavy, etcdApi, failover, large, distance, queue].filter((run) => run !== null);
  const [first] = runs;
  if (first === undefined) throw new UsageError(`${directory} holds no results; --measure all makes them`);
  const commits = new Set(runs.map(({ commit }) => commit));
  if (commits.size > 1)
    process.stderr.write(`warning: the results come from different builds: ${[...commits].join(", ")}\n`);
  const manifest = readFileSync(new URL("../package.json", import.meta.url), "utf8");
  const { version } = JSON.parse(manifest) as { version: string };
  const sections = new Map<string, string>();
  // The line about the machine describes the whole page, so it changes only together with every table.
  if (light && heavy && failover) sections.set("machine", machineSection(first, version));
  if (light) sections.set("light", lightSection(light));
  if (heavy) sections.set("heavy", heavySection(heavy, etcdApi));
  if (failover) sections.set("failover", failoverSection(failover));
  if (large) sections.set("large", largeSection(large));
  if (distance) sections.set("distance", distanceSection(distance));
  if (queue) sections.set("queue", queueSection(queue));
  return sections;
}

await runCommand({ name: "bench report", about: ABOUT, options: OPTIONS, run: main });
