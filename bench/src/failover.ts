// `npm run bench failover`: measures how long writes stall when the leader is killed, frozen or stopped cleanly.
import { option } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { DIRECTORY, EXIT_FAILED, OUT, runCommand, someOf } from "./command.js";
import { SIGNALS, runTrial } from "./failover-trial.js";
import type { TrialOptions } from "./failover-trial.js";
import type { LoaderGroup } from "./loader/group.js";
import { describeThisRun } from "./machine.js";
import { Progress } from "./progress.js";
import { EQUAL_TIMEOUT_MS, failoverTable } from "./report/failover-table.js";
import type { FailoverResults, Harm, Trial } from "./report/failover-table.js";
import { saveResults } from "./report/files.js";
import { plainTable } from "./report/plain.js";
import { installedSides, withFolder, withLoaders, withSide } from "./running.js";
import { SIDES } from "./sides/index.js";
import type { RunningSide, Side } from "./sides/side.js";

const OPTIONS = {
  times: option.integer("trials of each failure on each side", 20, 1, 10_000),
  harms: someOf("kill (SIGKILL), stop (SIGSTOP), end (SIGTERM)", Object.keys(SIGNALS) as Harm[]),
  peers: someOf("the other side", ["etcd"]),
  clients: option.integer("closed-loop clients, each with a connection", 16, 1, 1_000),
  timeoutMs: option.integer("the clients' timeout for a put", 1_000, 10, 60_000),
  afterSeconds: option.named("after", option.number("seconds of load after the signal", 6, 1, 120)),
  quick: option.flag("two trials"),
  directory: DIRECTORY,
  outDirectory: OUT,
};

const ETCD_DEFAULT_TIMEOUT_MS = 1_000;

interface Contestant {
  readonly side: Side;
  readonly electionTimeoutMs: number;
}

interface Subject extends Contestant {
  readonly running: RunningSide;
  readonly loaders: LoaderGroup;
}

type FailoverOptions = Values<typeof OPTIONS> & TrialOptions;

async function main(values: Values<typeof OPTIONS>, signal: AbortSignal): Promise<number> {
  const options = { ...values, signal };
  const sides = await installedSides([SIDES.raftkv, ...options.peers.map((name) => SIDES[name])]);
  const contestants = sides.flatMap((side) => {
    const timeouts = side.name === "etcd" ? [EQUAL_TIMEOUT_MS, ETCD_DEFAULT_TIMEOUT_MS] : [EQUAL_TIMEOUT_MS];
    return timeouts.map((electionTimeoutMs) => ({ side, electionTimeoutMs }));
  });
  const origin = describeThisRun();
  const trials = await withFolder(options.directory, (folder) =>
    withSubjects(contestants, folder, signal, (subjects) => runTrials(subjects, options)),
  );
  const results: FailoverResults = {
    ...origin,
    clients: options.clients,
    timeoutMs: options.timeoutMs,
    afterSeconds: options.afterSeconds,
    sides: contestants.map(({ electionTimeoutMs, side }) => ({
      name: side.name,
      title: side.title,
      version: side.version(),
      electionTimeoutMs,
    })),
    trials,
  };
  const path = await saveResults(options.outDirectory, "failover", results);
  process.stdout.write(`${plainTable(failoverTable(results))}\n${path} has every trial.\n`);
  return trials.every(({ outage }) => outage.firstAckMicros >= 0) ? 0 : EXIT_FAILED;
}

/**
 * Keeps all clusters running together. An idle cluster costs little, and a fresh one for each trial would never be
 * warm.
 */
function withSubjects<T>(
  contestants: readonly Contestant[],
  directory: string,
  signal: AbortSignal,
  body: (subjects: readonly Subject[]) => Promise<T>,
): Promise<T> {
  const next = (subjects: readonly Subject[]): Promise<T> => {
    const contestant = contestants[subjects.length];
    if (contestant === undefined) return body(subjects);
    const { electionTimeoutMs, side } = contestant;
    const options = { directory, electionTimeoutMs, nodes: 3, signal, profileDirectory: null };
    return withSide(side, options, (running) =>
      withLoaders(running.loaderOf([...running.pids().keys()]), { count: 1, signal }, (loaders) =>
        next([...subjects, { ...contestant, running, loaders }]),
      ),
    );
  };
  return next([]);
}

async function runTrials(subjects: readonly Subject[], options: FailoverOptions): Promise<Trial[]> {
  const { harms, signal, times } = options;
  const trials: Trial[] = [];
  const progress = new Progress(harms.length * times * subjects.length);
  try {
    for (const harm of harms) {
      for (let count = 1; count <= times; count += 1) {
        for (const subject of subjects) {
          signal.throwIfAborted();
          progress.begin(`${subject.side.title}: ${SIGNALS[harm]} to the leader, ${count} of ${times}`);
          const outage = await runTrial(subject, harm, options);
          trials.push({
            harm,
            side: subject.side.name,
            electionTimeoutMs: subject.electionTimeoutMs,
            outage,
          });
          const first =
            outage.firstAckMicros < 0 ? "no write at all" : `${Math.round(outage.firstAckMicros / 1000)} ms`;
          progress.say(`${subject.side.title.padEnd(8)} ${SIGNALS[harm]}: first write after ${first}`);
          progress.done();
        }
      }
    }
  } finally {
    progress.stop();
  }
  return trials;
}

await runCommand({
  name: "bench failover",
  about: `Signals the leaders of raftkv and etcd in turns, under load. Prints the time until the first acknowledged write, and
the longest time that any client waited. etcd runs with raftkv's election timeout, and with its own default.`,
  options: OPTIONS,
  quick: "--times 2",
  run: main,
});
