// A client program gets the endpoints as its argument, with the leader first. When it prints KILL, the check kills the
// leader, and writes a line to the program's standard input once a new leader is elected.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { atExit, log, option, runProgram, skipped } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { etcdMissing, versionOf } from "@raftkv/kit/harness/etcd-processes";
import { leaderAmong, startEtcd, startRaftkv } from "./clusters.js";
import type { Cluster } from "./clusters.js";
import { ALL_PROGRAMS, RANGE_STREAM, RESTARTS, languageMissing, prepare } from "./installs.js";
import type { Program } from "./installs.js";
import { checkRangeStream } from "./range-stream.js";
import { checkRestarts } from "./restarts.js";

const PROGRAMS = [...ALL_PROGRAMS, RESTARTS, RANGE_STREAM];
const NAMES = PROGRAMS.map(({ name }) => name);
const KILL = "kill the leader";
const RUN_MS_MAX = 180_000;

const OPTIONS = {
  etcd: option.text("the etcd program", "etcd"),
  only: option.list("the programs to run", NAMES, NAMES),
  verbose: option.flag("also print the lines that are equal"),
};
type Settings = Values<typeof OPTIONS>;

interface Outcome {
  readonly lines: readonly string[];
  /** The reason why the program failed, or null. */
  readonly failure: string | null;
}

async function runAgainst(
  starting: Promise<Cluster>,
  [program = "", ...args]: readonly string[],
): Promise<Outcome> {
  const cluster = await starting;
  try {
    const leader = await leaderAmong(cluster.endpoints);
    const endpoints = [leader, ...cluster.endpoints.filter((endpoint) => endpoint !== leader)];
    const child = spawn(program, [...args, endpoints.join(",")], {
      timeout: RUN_MS_MAX,
      killSignal: "SIGKILL",
    });
    const leaveAtExit = atExit(() => child.kill("SIGKILL"));
    const ended = once(child, "close");
    let errors = "";
    child.stderr.on("data", (data) => (errors += String(data)));
    // If the program has exited, its exit status reports the failure.
    child.stdin.on("error", () => undefined);
    const lines: string[] = [];
    for await (const line of createInterface(child.stdout)) {
      lines.push(line);
      if (line !== KILL) continue;
      // The original leader is killed even if the leadership has moved, since the program relies on another member.
      await cluster.kill(leader);
      await leaderAmong(endpoints.slice(1));
      child.stdin.end("done\n");
    }
    await ended;
    leaveAtExit();
    const isWell = child.exitCode === 0 && lines.includes(KILL);
    return { lines, failure: isWell ? null : `ended with ${child.exitCode ?? child.signalCode}\n${errors}` };
  } finally {
    await cluster.stop();
  }
}

async function check(program: Program, { etcd, verbose }: Settings): Promise<boolean> {
  const command = await prepare(program, log);
  if (program === RESTARTS) return checkRestarts(command[0], log);
  if (program === RANGE_STREAM) return checkRangeStream(command[0], log);
  const [theirs, ours] = await Promise.all([
    runAgainst(startEtcd(etcd), command),
    runAgainst(startRaftkv(), command),
  ]);
  let differing = 0;
  for (let at = 0; at < Math.max(theirs.lines.length, ours.lines.length); at += 1) {
    const [expected = "(nothing)", found = "(nothing)"] = [theirs.lines[at], ours.lines[at]];
    if (expected !== found) {
      differing += 1;
      log(`  etcd:   ${expected}\n  raftkv: ${found}`);
    } else if (verbose) log(`  ${found}`);
  }
  if (theirs.failure !== null) log(`  against etcd it ${theirs.failure}`);
  if (ours.failure !== null) log(`  against raftkv it ${ours.failure}`);
  const isSame = differing === 0 && theirs.failure === null && ours.failure === null;
  log(
    `${program.name}: ${theirs.lines.length} lines, ${isSame ? "the same" : `FAILED, ${differing} differ`}`,
  );
  return isSame;
}

async function checkAll(settings: Settings): Promise<boolean | number> {
  const noEtcd = etcdMissing(settings.etcd);
  if (noEtcd === null) log(`beside etcd ${versionOf(settings.etcd)}`);
  const results: boolean[] = [];
  const chosen = PROGRAMS.filter(({ name }) => settings.only.includes(name));
  for (const program of chosen) {
    const missing = (ALL_PROGRAMS.includes(program) ? noEtcd : null) ?? languageMissing(program);
    if (missing === null) results.push(await check(program, settings));
    else log(`${program.name}: skipped, ${missing}`);
  }
  if (results.includes(false)) return false;
  return results.length === chosen.length || skipped("not every program could run");
}

process.exitCode = await runProgram({
  name: "check etcd-clients",
  about: `Runs programs that use third-party etcd clients against three etcd members and against three raftkv nodes,
and kills the leader halfway. Fails if a program prints different lines. "restarts" and "range-stream" need Go but not etcd.`,
  options: OPTIONS,
  run: checkAll,
});
