// `npm run check etcd-clients`: programs with other people's clients run against three members of etcd and three nodes of raftkv, and
// must print the same lines. Exits 1 if one does not; 2 for a wrong option, 77 when nothing could run.
//
// A program gets the endpoints as its argument, the leader's first. When it prints KILL the leader is killed, and a line on its
// standard input says that the others have a new one.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { parseArgs } from "node:util";
import { atExit } from "@raftkv/kit";
import { etcdMissing, versionOf } from "../etcd/etcd-processes.js";
import { leaderAmong, startEtcd, startRaftkv } from "./clusters.js";
import type { Cluster } from "./clusters.js";
import { ALL_PROGRAMS, RESTARTS, languageMissing, prepare } from "./installs.js";
import type { Program } from "./installs.js";
import { checkRestarts } from "./restarts.js";

const PROGRAMS = [...ALL_PROGRAMS, RESTARTS];
const NAMES = PROGRAMS.map(({ name }) => name);
const USAGE = `usage: npm run check etcd-clients -- [--etcd PROGRAM] [--only ${NAMES.join("|")}]… [--verbose]`;
const KILL = "kill the leader";
const RUN_MS_MAX = 180_000;

const log = (line: string): void => void process.stdout.write(`${line}\n`);

function readArguments() {
  const { values } = parseArgs({
    options: {
      etcd: { type: "string", default: "etcd" },
      only: { type: "string", multiple: true, default: NAMES },
      verbose: { type: "boolean", default: false },
    },
  });
  const unknown = values.only.find((name) => !NAMES.includes(name));
  if (unknown !== undefined) throw new RangeError(`there is no program ${unknown}`);
  return values;
}

type Settings = ReturnType<typeof readArguments>;

interface Outcome {
  readonly lines: readonly string[];
  /** Null when the program ended well. */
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
    // A program that has ended is told by its status.
    child.stdin.on("error", () => undefined);
    const lines: string[] = [];
    for await (const line of createInterface(child.stdout)) {
      lines.push(line);
      if (line !== KILL) continue;
      // Should the lead have moved meanwhile, the member on which the program relies must still survive.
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

async function main(): Promise<number> {
  let settings: Settings;
  try {
    settings = readArguments();
  } catch (error) {
    process.stderr.write(`error: ${(error as Error).message}\n${USAGE}\n`);
    return 2;
  }
  const noEtcd = etcdMissing(settings.etcd);
  if (noEtcd === null) log(`beside etcd ${versionOf(settings.etcd)}`);
  const results: boolean[] = [];
  for (const program of PROGRAMS.filter(({ name }) => settings.only.includes(name))) {
    const missing = (program === RESTARTS ? null : noEtcd) ?? languageMissing(program);
    if (missing === null) results.push(await check(program, settings));
    else log(`${program.name}: skipped, ${missing}`);
  }
  if (results.length === 0) return 77;
  return results.includes(false) ? 1 : 0;
}

process.exitCode = await main();
