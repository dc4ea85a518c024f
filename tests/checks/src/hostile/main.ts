import { readFileSync } from "node:fs";
import { log, option, runProgram } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { checkHostile, describeEnds, mib } from "./check.js";
import type { Outcome } from "./check.js";
import type { Latencies } from "./good-client.js";

const P99_FACTOR_MAX = 5;
const RSS_GROWTH_MAX = 768 * 1024 * 1024;
/** The file descriptors that a process needs besides its connections. */
const FILES_BESIDE = 512;
/** The limit allows eleven lines a second of one kind, plus unrelated lines. */
const LINES_A_SECOND_MAX = 30;

/** These timeouts are short enough to expire during one misbehaviour. */
const ENV = {
  RAFTKV_HANDSHAKE_TIMEOUT_MS: "2000",
  RAFTKV_CLIENT_SILENCE_MS: "4000",
  RAFTKV_LOG_REPEAT_MS: "1000",
};

/** Returns the hard limit on open files, or null if it is unknown. Node.js raises its soft limit to the hard one. */
function filesMax(): number | null {
  try {
    const hard = /^Max open files\s+\S+\s+(\S+)/m.exec(readFileSync("/proc/self/limits", "utf8"))?.[1];
    return hard === undefined || hard === "unlimited" ? null : Number(hard);
  } catch {
    return null;
  }
}

const OPTIONS = {
  connections: option.integer("connections of the largest flood", 10_000, 5_000, 25_000),
  seconds: option.integer("the duration of each misbehaviour", 8, 6, 600),
  only: option.text('a part of one misbehaviour\'s name, such as "flood of puts"', ""),
};
type Settings = Values<typeof OPTIONS>;

/** Returns the requirements that the outcome violates. */
function faultsOf(outcome: Outcome, quiet: Latencies): string[] {
  const { ends, errors, latencies, linesLogged, logLine, misbehaviour, rssBefore, rssMax, seconds } = outcome;
  const faults = misbehaviour.mustSee.filter((end) => (ends[end] ?? 0) === 0).map((end) => `no "${end}"`);
  if (misbehaviour.logLine !== null && logLine === null) faults.push("no log line");
  if (linesLogged > LINES_A_SECOND_MAX * seconds) faults.push(`${linesLogged} log lines`);
  if (errors.length > 0) faults.push(`${errors.length} requests of the good client failed: ${errors[0]}`);
  if (latencies.samples === 0) faults.push("the good client was not served");
  if (latencies.p99Ms >= P99_FACTOR_MAX * quiet.p99Ms)
    faults.push(`p99 is ${(latencies.p99Ms / quiet.p99Ms).toFixed(1)} times the quiet one`);
  if (rssMax > rssBefore + RSS_GROWTH_MAX) faults.push(`${mib(rssMax - rssBefore)} MiB more memory`);
  return faults;
}

function tell(outcome: Outcome, faults: readonly string[]): void {
  const { cores, ends, latencies, linesLogged, logLine, misbehaviour, rssBefore, rssMax } = outcome;
  log(`${faults.length === 0 ? "kept  " : "BROKEN"} ${misbehaviour.name}: ${misbehaviour.sends}`);
  log(`         ended: ${describeEnds(ends)} (loader: ${cores.toFixed(2)} cores)`);
  const said = logLine === null ? null : (JSON.parse(logLine) as { msg: string }).msg;
  log(`         log:   ${said ?? "nothing to be told"} (${linesLogged} lines)`);
  log(`         good:  p50 ${latencies.p50Ms.toFixed(1)} ms, p99 ${latencies.p99Ms.toFixed(1)} ms`);
  log(`         rss:   ${mib(rssBefore)} MiB before, ${mib(rssMax)} MiB at most`);
  for (const fault of faults) log(`         WRONG: ${fault}`);
}

async function check(settings: Settings): Promise<boolean> {
  const files = filesMax();
  const connections = Math.min(settings.connections, files === null ? Infinity : files - FILES_BESIDE);
  if (connections < settings.connections) {
    log(
      `ulimit -Hn is ${files}: ${connections} connections instead of ${settings.connections}; raise it for all of them`,
    );
  }
  const { ended, outcomes, quiet } = await checkHostile({
    ...settings,
    connections,
    quietSeconds: 10,
    coreShare: 0.2,
    env: ENV,
    log,
  });
  log("");
  log(
    `quiet: p50 ${quiet.p50Ms.toFixed(1)} ms, p99 ${quiet.p99Ms.toFixed(1)} ms (${quiet.samples} requests)`,
  );
  let broken = 0;
  for (const outcome of outcomes) {
    const faults = faultsOf(outcome, quiet);
    if (faults.length > 0) broken += 1;
    tell(outcome, faults);
  }
  for (const name of ended) log(`WRONG: ${name} ended by itself`);
  const isKept = broken === 0 && ended.length === 0 && outcomes.length > 0;
  log(`${outcomes.length} misbehaviours: ${isKept ? "kept" : `BROKEN (${broken})`}`);
  return isKept;
}

process.exitCode = await runProgram({
  name: "check hostile",
  about: `Runs one kind of misbehaving client after another beside a well-behaved client (C5, C6, C7). Fails if a bad
client is neither answered nor disconnected with a log line, if the good client sees an error or ${P99_FACTOR_MAX} times its
usual p99, or if a node grows by more than ${mib(RSS_GROWTH_MAX)} MiB.`,
  options: OPTIONS,
  run: check,
});
