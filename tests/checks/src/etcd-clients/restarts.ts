import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { atExit } from "@raftkv/kit";
import { AS_DEPLOYED, startCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";

const ROUNDS = 10;
const RUN_MS_MAX = 600_000;

/** One output line of `programs/restarts.go`. */
interface Report {
  readonly done: number;
  readonly failures: Readonly<Record<string, number>>;
}

interface Trial {
  readonly mode: "watches" | "puts";
  readonly summary: (done: number, failed: number) => string;
  /** Stops or kills one member, and returns its name. */
  end(nodes: NodeProcesses, leader: string, round: number): Promise<string>;
}

const TRIALS: readonly Trial[] = [
  {
    mode: "watches",
    summary: (done, failed) =>
      `${ROUNDS} killed leaders: a watch that requires a leader went on ${done} times, and ended ${failed} times`,
    async end(nodes, leader) {
      await nodes.kill(leader);
      return leader;
    },
  },
  {
    mode: "puts",
    summary: (done, failed) =>
      `${ROUNDS} planned stops, every other one of the leader: ${done} puts were done, and ${failed} failed`,
    async end(nodes, leader, round) {
      const name = round % 2 === 0 ? leader : (nodes.names.find((other) => other !== leader) as string);
      await nodes.stop(name);
      return name;
    },
  },
];

/** Returns whether clientv3 survives killed leaders and planned stops on nodes with default settings. */
export async function checkRestarts(program: string, log: (line: string) => void): Promise<boolean> {
  const nodes = await startCluster({ ...AS_DEPLOYED, nodes: 3 });
  try {
    const results: boolean[] = [];
    for (const trial of TRIALS) results.push(await run(trial, nodes, program, log));
    return !results.includes(false);
  } finally {
    await nodes.close();
  }
}

async function run(
  trial: Trial,
  nodes: NodeProcesses,
  program: string,
  log: (line: string) => void,
): Promise<boolean> {
  const child = spawn(program, [trial.mode, nodes.names.map((name) => nodes.endpoint(name)).join(",")], {
    stdio: ["pipe", "pipe", "inherit"],
    timeout: RUN_MS_MAX,
    killSignal: "SIGKILL",
  });
  const leaveAtExit = atExit(() => child.kill("SIGKILL"));
  // If the program exits, `report` notices that its output has ended.
  child.stdin.on("error", () => undefined);
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  let failed = 0;
  const report = async (): Promise<number> => {
    child.stdin.write("\n");
    const line = await lines.next();
    if (line.done === true) throw new Error(`the program for ${trial.mode} has ended`);
    const { done, failures } = JSON.parse(line.value) as Report;
    for (const [why, count] of Object.entries(failures)) {
      failed += count;
      log(`  ${count} times: ${why}`);
    }
    return done;
  };
  try {
    await report();
    let done = 0;
    for (let round = 0; round < ROUNDS; round += 1) {
      const name = await trial.end(nodes, (await nodes.leader()).name, round);
      await nodes.leader();
      nodes.spawn(name);
      for (const one of nodes.names) await nodes.ready(one);
      done += await report();
    }
    log(`restarts: ${trial.summary(done, failed)}`);
    return failed === 0;
  } finally {
    child.kill("SIGKILL");
    leaveAtExit();
  }
}
