import { fork } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Random } from "@raftkv/kit";
import { freePorts } from "@raftkv/node";
import type { Structure } from "@raftkv/kit/harness/structures";
import type { Bench, Outcome, Trial } from "./trial.js";

const TRIAL_MS = 60_000;
const KILLED_BY_LEVELDB: readonly unknown[] = ["SIGABRT", "SIGBUS", "SIGSEGV"];

export interface AloneOptions {
  readonly structures: readonly Structure[];
  /** The number of flips for each structure, both before the start and while the node runs. */
  readonly places: number;
  readonly seed: number;
  readonly jobs: number;
  readonly onOutcome: (trial: Trial, outcome: Outcome) => void;
}

/** Flips one bit per trial in the data directory of a single node, which has no peer to heal from. */
export async function damageAlone({
  jobs,
  onOutcome,
  places,
  seed,
  structures,
}: AloneOptions): Promise<void> {
  const random = new Random(seed);
  const trials = structures.flatMap((structure) =>
    (["before the start", "while it runs"] as const).flatMap((when) =>
      Array.from({ length: places }, (): Trial => ({ structure, when, seed: random.next() })),
    ),
  );
  const work = async (): Promise<void> => {
    const dir = mkdtempSync(join(tmpdir(), "raftkv-damage-"));
    const runner = new Runner({ dir, ports: await freePorts(2), seed });
    try {
      for (let trial = trials.shift(); trial !== undefined; trial = trials.shift())
        onOutcome(trial, await runner.run(trial));
    } finally {
      await runner.close();
      rmSync(dir, { recursive: true, force: true });
    }
  };
  await Promise.all(Array.from({ length: jobs }, work));
}

/** Runs trials in a child process, and restarts the process if a trial kills it. */
class Runner {
  readonly #bench: Bench;
  #child: ChildProcess | null = null;
  #said = "";

  constructor(bench: Bench) {
    this.#bench = bench;
  }

  async run(trial: Trial): Promise<Outcome> {
    let answer = await this.#ask(trial);
    if (KILLED_BY_LEVELDB.includes(answer)) answer = await this.#ask("start again");
    return typeof answer === "string"
      ? { kind: "BROKEN", detail: `it ended with ${answer}: ${this.#said}` }
      : answer;
  }

  async close(): Promise<void> {
    if (this.#child?.kill("SIGKILL") === true) await once(this.#child, "close");
  }

  /** Resolves with the outcome, or with the signal or exit code if the process dies. */
  #ask(order: Trial | "start again"): Promise<Outcome | string> {
    const child = (this.#child ??= this.#start());
    const limit = setTimeout(() => child.kill("SIGKILL"), TRIAL_MS);
    child.send(order);
    return new Promise((resolve) => {
      const settle = (answer: Outcome | string): void => {
        clearTimeout(limit);
        child.off("message", settle).off("close", ended);
        resolve(answer);
      };
      const ended = (code: number | null, signal: string | null): void =>
        settle(signal ?? `exit code ${code}`);
      child.on("message", settle).on("close", ended);
    });
  }

  #start(): ChildProcess {
    const program = new URL("./trial-process.js", import.meta.url);
    const child = fork(program, [JSON.stringify(this.#bench)], {
      stdio: ["ignore", "ignore", "pipe", "ipc"],
    });
    this.#said = "";
    child.stderr?.on("data", (bytes: Buffer) => (this.#said += bytes.toString()));
    child.on("close", () => (this.#child = null));
    return child;
  }
}
