// A machine that runs the code of `raftkv config run --lock --check` under a supervisor. Only the program is made up.
import { Restarter, environmentsOf } from "@raftkv/cli";
import { CliError } from "@raftkv/base/command";
import type { Program } from "@raftkv/cli";
import type { Client } from "@raftkv/client";
import type { Random } from "@raftkv/kit";
import type { Machine, SimulatedCluster } from "@raftkv/kit/sim";

export const FLEET = { prefix: "shop/", lock: "locks/shop", minUptimeMs: 1_500 };
/**
 * A bad release ends the program early, or after the minimum uptime and without an answer. It may also keep the program
 * from ever answering, or kill the wrapper too.
 */
export const BAD_KINDS = ["crash", "late", "hang", "kill"];
/** With this release the program serves, but never passes its check. */
export const MUTE = "mute 0";

/** The setting RELEASE is a kind and a number, such as "good 3". */
export const isGood = (release: string): boolean => release.startsWith("good");

export class Copy {
  readonly machine: Machine;
  /** The release of each start of the program, with the world's time. */
  readonly starts: { readonly atMs: number; readonly release: string }[] = [];
  /** The releases with which the program has failed here, or been made to. */
  readonly failures = new Set<string>();
  /** The releases with which the program has passed its check here. */
  readonly proven = new Set<string>();
  isServing = false;
  readonly #cluster: SimulatedCluster;
  /** A balancer leads to the members, even if all are replaced while this copy is cut off. */
  readonly #endpoint: string;
  readonly #random: Random;
  readonly #onTakenDown: (release: string) => void;
  #restarter: Restarter | null = null;
  #exit: (code: number) => void = () => undefined;
  #launches = 0;

  /** @param onTakenDown is called when a serving program was stopped for a bad release. */
  constructor(
    cluster: SimulatedCluster,
    name: string,
    endpoint: string,
    random: Random,
    onTakenDown: (release: string) => void,
  ) {
    this.machine = cluster.newMachine(name);
    this.#cluster = cluster;
    this.#endpoint = endpoint;
    this.#random = random;
    this.#onTakenDown = onTakenDown;
  }

  get release(): string {
    return this.starts.at(-1)?.release ?? "";
  }

  /** Starts the wrapper unless it runs. */
  supervise(): void {
    if (this.machine.process !== null) return;
    const process = this.machine.spawn((error) => this.#cluster.world.fail(error));
    process.resources.add({ processEnded: () => (this.isServing = false) });
    [this.#restarter, this.#exit] = [null, () => undefined];
    process.post(() => void this.#wrap().then(() => process.kill()));
  }

  terminate(): void {
    this.machine.process?.post(() => {
      this.#restarter?.signalled("SIGTERM");
      this.#exit(143);
    });
  }

  crashProgram(): void {
    this.machine.process?.post(() => this.#exit(1));
  }

  async #wrap(): Promise<void> {
    const say = (line: string): void => this.#cluster.world.tell(this.machine.name, line);
    const withClient = async (body: (client: Client) => Promise<void>): Promise<void> => {
      let client: Client | undefined;
      try {
        await body((client = await this.#cluster.connect({ endpoints: [this.#endpoint] })));
      } catch (error) {
        const { code, message } = error as CliError;
        throw Object.assign(new CliError(code, 3, message), { cause: error });
      } finally {
        await client?.close();
      }
    };
    const done = new AbortController();
    const name = `${this.machine.name}:${(this.#launches += 1)}:0`;
    const check = async (): Promise<boolean> => {
      if (this.isServing) this.proven.add(this.release);
      return this.isServing;
    };
    const fleet = { ...FLEET, name, check };
    const options = { program: this.#program(say), graceMs: 1_000, fleet, say };
    const following = {
      ...FLEET,
      consistency: "linearizable",
      withClient,
      warn: say,
      signal: done.signal,
    } as const;
    for await (const wanted of environmentsOf(following, {})) {
      const isFirst = this.#restarter === null;
      (this.#restarter ??= new Restarter(wanted, options)).want(wanted);
      if (isFirst) void this.#restarter.ended().then(() => done.abort());
    }
  }

  #program(say: (line: string) => void): Program {
    const { minUptimeMs } = FLEET;
    const random = this.#random;
    let wasServing = false;
    const start: Program["start"] = ({ RELEASE: release = "" }) => {
      say(`starts with ${release}`);
      this.starts.push({ atMs: this.#cluster.world.nowMs, release });
      if (!isGood(release)) this.failures.add(release);
      if (!isGood(release) && wasServing) this.#onTakenDown(release);
      wasServing = false;
      let timer: NodeJS.Timeout | undefined;
      let isOver = false;
      let exit = (_code: number): void => undefined;
      const ended = new Promise<number>((resolve) => {
        exit = this.#exit = (code) => {
          if (isOver) return;
          if (code === 1) this.failures.add(release);
          clearTimeout(timer);
          [isOver, this.isServing] = [true, false];
          resolve(code);
        };
      });
      const earlyMs = random.below(minUptimeMs / 2);
      if (isGood(release)) timer = setTimeout(() => (this.isServing = true), random.below(2 * minUptimeMs));
      if (release.startsWith("crash")) timer = setTimeout(() => exit(1), earlyMs);
      if (release.startsWith("late")) timer = setTimeout(() => exit(1), minUptimeMs + earlyMs);
      if (release.startsWith("kill")) timer = setTimeout(() => this.machine.process?.kill(), earlyMs);
      const stop = (): void => {
        wasServing = this.isServing || (release === MUTE && !isOver);
        clearTimeout(timer);
        if (!isOver) timer = setTimeout(() => exit(143), random.below(1_000));
      };
      return { ended, stop };
    };
    return { name: "shop", start };
  }
}
