// `npm run bench light`: what fresh clusters of raftkv and etcd cost under light loads.
import { join, resolve } from "node:path";
import { EXIT_FAILED, runCommand } from "../command.js";
import { missingApiServer } from "../kubernetes/api-server.js";
import { describeThisRun } from "../machine.js";
import { summarizeProfiles } from "../profile/summary.js";
import { Progress } from "../progress.js";
import { saveResults } from "../report/files.js";
import { lightTable } from "../report/light-table.js";
import type { LightResults, Sample } from "../report/light-table.js";
import { plainTable } from "../report/plain.js";
import { inTurns, installedSides, withSide } from "../running.js";
import { etcdAt } from "../sides/etcd.js";
import { versionOf } from "../sides/go.js";
import { raftkvByCommand } from "../sides/raftkv.js";
import type { Build } from "../sides/raftkv.js";
import type { Side } from "../sides/side.js";
import { LOADS } from "./loads.js";
import { ABOUT, OPTIONS, lightOptionsOf } from "./options.js";
import type { LightOptions, LoadName } from "./options.js";

interface Contestant {
  readonly side: Side;
  /** Null for etcd. */
  readonly build: Build | null;
}

async function main(options: LightOptions, signal: AbortSignal): Promise<number> {
  const results = await new LightBench(options, await contestantsOf(options), signal).run();
  const path = await saveResults(options.outDirectory, "light", results);
  process.stdout.write(plainTable(lightTable(results)));
  for (const failure of results.failures) process.stdout.write(`FAILED: ${failure}\n`);
  process.stdout.write(`\n${path} has every sample.\n`);
  return results.failures.length === 0 ? 0 : EXIT_FAILED;
}

async function contestantsOf({ builds, etcd, loads }: LightOptions): Promise<Contestant[]> {
  const wanted = etcd === null ? [] : [etcdAt(etcd, { needsLoader: loads.includes("mixed") })];
  return [
    ...(await installedSides(wanted)).map((side) => ({ side, build: null })),
    ...builds.map((build) => ({ side: raftkvByCommand(build), build })),
  ];
}

class LightBench {
  readonly #options: LightOptions;
  readonly #contestants: readonly Contestant[];
  readonly #signal: AbortSignal;
  readonly #loads: readonly LoadName[];
  readonly #progress: Progress;
  readonly #samples: Sample[] = [];
  readonly #failures: string[] = [];

  constructor(options: LightOptions, contestants: readonly Contestant[], signal: AbortSignal) {
    this.#options = options;
    this.#contestants = contestants;
    this.#signal = signal;
    const missing = options.loads.includes("kubernetes") ? missingApiServer(options.apiServer) : null;
    if (missing !== null) process.stderr.write(`kubernetes is skipped: ${missing}\n`);
    const loads = options.loads.filter((load) => load !== "kubernetes" || missing === null);
    // Every load starts a cluster, so `start` needs a turn of its own only if there is no other load.
    this.#loads = loads.filter((load) => load !== "start" || loads.length === 1);
    this.#progress = new Progress(this.#loads.length * contestants.length * options.rounds);
  }

  async run(): Promise<LightResults> {
    const { apiServer, quick, rounds } = this.#options;
    const origin = describeThisRun();
    try {
      for (let round = 1; round <= rounds; round += 1) {
        for (const load of this.#loads) {
          const takers = inTurns(this.#contestants, round);
          if (load === "idle") await this.#idleTogether(takers, round);
          else for (const contestant of takers) await this.#turn(contestant, load, round);
          this.#signal.throwIfAborted();
        }
      }
    } finally {
      this.#progress.stop();
    }
    return {
      ...origin,
      rounds,
      quick,
      kubernetes: this.#loads.includes("kubernetes") ? versionOf(apiServer, "--version") : null,
      contestants: this.#contestants.map(({ side }) => ({ name: side.name, title: titleOf(side) })),
      samples: this.#samples,
      failures: this.#failures,
    };
  }

  /** Idle clusters hardly disturb each other, so they start one by one and then share the same 30 seconds. */
  async #idleTogether(contestants: readonly Contestant[], round: number): Promise<void> {
    const turns: Promise<void>[] = [];
    let release = (): void => undefined;
    const allStarted = new Promise<void>((done) => {
      release = done;
    });
    for (const contestant of contestants) {
      await new Promise<void>((started) => {
        const ready = (): Promise<void> => {
          started();
          return allStarted;
        };
        turns.push(this.#turn(contestant, "idle", round, ready).finally(started));
      });
    }
    release();
    await Promise.all(turns);
  }

  /** Runs one load on a fresh cluster. A failure is recorded, so that it does not discard the rest of a long run. */
  async #turn(
    contestant: Contestant,
    load: LoadName,
    round: number,
    ready?: () => Promise<void>,
  ): Promise<void> {
    const { side, build } = contestant;
    const [options, progress, signal] = [this.#options, this.#progress, this.#signal];
    const title = `${load}, round ${round}: ${titleOf(side)}`;
    const index = this.#contestants.indexOf(contestant);
    const profileDirectory =
      build === null || options.profileDirectory === null
        ? null
        : join(resolve(options.profileDirectory), `${load}-${index}`);
    if (signal.aborted) return;
    progress.begin(title);
    try {
      const begin = performance.now();
      const where = { directory: options.directory, nodes: 3, signal, profileDirectory };
      await withSide(side, where, async (running) => {
        const start = options.loads.includes("start") ? { start: (performance.now() - begin) / 1000 } : {};
        await ready?.();
        if (profileDirectory !== null)
          for (const name of running.pids().keys()) running.signal(name, "SIGUSR2");
        const figures = {
          ...(await LOADS[load]({ running, build, options, round, progress, signal })),
          ...start,
        };
        this.#samples.push({ contestant: index, round, figures });
        const shown = Object.entries(figures).map(([name, value]) => `${name} ${value.toFixed(2)}`);
        progress.say(`    ${titleOf(side)}: ${shown.join(", ")}`);
      });
      if (profileDirectory !== null) progress.say(`    ${summarizeProfiles(profileDirectory)}`);
    } catch (error) {
      this.#failures.push(`${title}: ${(error as Error).message}`);
      if (!this.#signal.aborted) progress.say(`FAILED: ${this.#failures.at(-1)}`);
    }
    progress.done();
  }
}

function titleOf(side: Side): string {
  return side.name === "etcd" ? side.version() : `${side.title}, ${side.version()}`;
}

await runCommand({
  name: "bench light",
  about: ABOUT,
  options: OPTIONS,
  quick: "--rounds 1 --warm-rounds 0",
  run: (values, signal) => main(lightOptionsOf(values), signal),
});
