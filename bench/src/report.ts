// `npm run bench report`: runs the benchmarks behind docs/performance.md, and writes the page's tables and the README's table and chart.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { UsageError, option } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { EXIT_FAILED, runCommand } from "./command.js";
import { loadResults } from "./report/files.js";
import { flawsOf } from "./report/flaws.js";
import { CHART, SECTIONS, withSection } from "./report/page.js";
import type { PageResults } from "./report/page.js";
import { readmeSection } from "./report/readme.js";
import { timelineChart } from "./report/timeline-chart.js";

const SIDES = "--peers etcd,grpc --keys 20000 --warmup-fresh 8 --warmup 3";
const OTHER_LOADS = "put-1,put-256,get-1,get-64,get-4k,get-16k,get-256k,range-16k,watch";

/** The runs behind the page. `name` is the benchmark's name for `npm run bench`, and `minutes` is its time on two cores. */
const RUNS = {
  sustained: { name: "sustained", script: "sustained.js", minutes: 20, args: "--rounds 3 --seconds 20" },
  returning: {
    name: "returning",
    script: "returning/main.js",
    minutes: 20,
    args: "--rounds 3 --only small,majority,stored,large,flood",
  },
  sizes: {
    name: "compare",
    script: "bench.js",
    minutes: 7,
    args: `${SIDES} --workloads range-100,put-64,put-4k,put-16k,put-256k --each-connections 4,16 --rounds 3 --seconds 2`,
  },
  heavy: {
    name: "compare",
    script: "bench.js",
    minutes: 5,
    args: `${SIDES} --workloads ${OTHER_LOADS} --connections 4 --rounds 3 --seconds 1`,
  },
  design: {
    name: "design",
    script: "by-turns/design.js",
    minutes: 3,
    args: "--rounds 3 --seconds 1.5 --warmup 4",
  },
  light: {
    name: "light",
    script: "light/main.js",
    minutes: 4,
    args: "--rounds 3 --warm-rounds 0 --only kubernetes,idle,command,start",
  },
  calls: { name: "calls", script: "calls/main.js", minutes: 7, args: "--rounds 3" },
  failover: {
    name: "failover",
    script: "failover.js",
    minutes: 3,
    args: "--harms kill,stop --times 4 --after 3.5",
  },
  large: { name: "large", script: "large/main.js", minutes: 4, args: "--rounds 3 --keys 1000000" },
  distance: {
    name: "distance",
    script: "distance/main.js",
    minutes: 4,
    args: "--rounds 3 --only cold,gets,catch-up",
  },
  queue: {
    name: "queue",
    script: "queue/main.js",
    minutes: 1,
    args: "--parts bullmq --rounds 3 --seconds 2 --warmup 6",
  },
};
type RunName = keyof typeof RUNS;

const RUN_NAMES = Object.keys(RUNS) as RunName[];
/** A run that takes this many times its usual time is interrupted. */
const PATIENCE = 3;
const CLEAN_UP_LIMIT_MS = 60_000;

/** The file of each result, without `.json`. */
const FILES: Readonly<Record<keyof PageResults, string>> = {
  sustained: "sustained",
  returning: "returning",
  sizes: "sizes/results",
  heavy: "results",
  sync: "design-sync",
  cut: "design-cut",
  appender: "design-appender",
  log: "design-log",
  light: "light",
  calls: "calls",
  failover: "failover",
  large: "large",
  distance: "distance",
  queue: "queue-bullmq",
};

const OPTIONS = {
  measure: option.list(
    "first makes these runs; etcd-api is another name for heavy",
    [],
    [...RUN_NAMES, "etcd-api", "all", "none"],
  ),
  node: option.text("Node.js programs for the light loads (default: the one that runs this)", null),
  from: option.text("where the results are", "bench/results"),
  doc: option.text("the page; the chart goes beside it", "docs/performance.md"),
  readme: option.text(
    "the page that gets the summary (default: README.md in the folder above the page)",
    null,
  ),
};

const ABOUT = `Writes the tables of docs/performance.md, and the README's table and chart, from saved results. It writes nothing
unless all results are there, come from the same source of the product, and have no unsynced requests, nor failed ones in a healthy cluster.
A run that fails does not stop the others, and --measure can repeat it alone.

The runs use the etcd, etcdctl, kube-apiserver and redis-server on the PATH:
${Object.entries(RUNS)
  .map(
    ([run, { name, minutes, args }]) => `  ${run.padEnd(11)}${minutes} min  npm run bench ${name} -- ${args}`,
  )
  .join("\n")}`;

async function main(options: Values<typeof OPTIONS>, signal: AbortSignal): Promise<number> {
  const { measure, node, from } = options;
  const wanted = measure.map((name) => (name === "etcd-api" ? "heavy" : name));
  const failed: RunName[] = [];
  for (const run of RUN_NAMES.filter((name) => wanted.includes(name) || wanted.includes("all"))) {
    const more = run === "light" && node !== null ? ["--node", node] : [];
    // A run that fails or is skipped must not leave its earlier results in place.
    for (const part of run === "design" ? (["sync", "cut", "appender", "log"] as const) : [run])
      rmSync(join(from, `${FILES[part]}.json`), { force: true });
    const beganMs = performance.now();
    const isDone = await execute(run, [...more, "--out", run === "sizes" ? join(from, run) : from], signal);
    signal.throwIfAborted();
    if (!isDone) failed.push(run);
    const seconds = Math.round((performance.now() - beganMs) / 1000);
    process.stderr.write(`The run "${run}" ${isDone ? "took" : "failed after"} ${seconds} s.\n`);
  }
  const loaded = Object.entries(FILES).map(([name, file]) => [name, loadResults(from, file)]);
  const results = Object.fromEntries(loaded) as PageResults;
  if (failed.length === 0 && Object.values(results).every((part) => part === null))
    throw new UsageError(`${from} holds no results; --measure all makes them`);
  const problems = flawsOf(results);
  if (failed.length > 0) problems.push(`some runs failed; --measure ${failed.join(",")} repeats them`);
  if (problems.length === 0) writePages(results, options);
  else problems.push("no page was written");
  for (const problem of problems) process.stderr.write(`error: ${problem}\n`);
  return problems.length === 0 ? 0 : EXIT_FAILED;
}

/** Waits for the benchmark's exit even after Ctrl-C, because the benchmark has clusters to remove. */
async function execute(run: RunName, more: readonly string[], signal: AbortSignal): Promise<boolean> {
  const { args, minutes, script } = RUNS[run];
  const path = fileURLToPath(new URL(script, import.meta.url));
  const child = spawn(process.execPath, [path, ...args.split(" "), ...more], { stdio: "inherit" });
  const interrupt = (): boolean => child.kill("SIGINT");
  signal.addEventListener("abort", interrupt, { once: true });
  const limitMs = PATIENCE * minutes * 60_000;
  // A second interrupt ends a benchmark without its clean-up.
  const timers = [limitMs, limitMs + CLEAN_UP_LIMIT_MS].map((ms) => setTimeout(interrupt, ms));
  const [code] = (await once(child, "exit")) as [number | null];
  for (const timer of timers) clearTimeout(timer);
  return code === 0;
}

/** Makes every text before it writes any, because a section can still refuse its results. */
function writePages(results: PageResults, { doc, readme }: Values<typeof OPTIONS>): void {
  const [chart, summary] = [join(dirname(doc), CHART), readme ?? join(dirname(doc), "../README.md")];
  let page = readFileSync(doc, "utf8");
  for (const [name, section] of Object.entries(SECTIONS))
    page = withSection(page, name, section(results) ?? "");
  const speed = readmeSection(results, relative(dirname(summary), chart));
  const front = withSection(readFileSync(summary, "utf8"), "speed", speed);
  writeFileSync(chart, timelineChart(results.returning?.runs ?? []));
  writeFileSync(doc, page);
  writeFileSync(summary, front);
  process.stdout.write(`${doc}, ${chart} and ${summary} have the new figures.\n`);
}

await runCommand({ name: "bench report", about: ABOUT, options: OPTIONS, run: main });
