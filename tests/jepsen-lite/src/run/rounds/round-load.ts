import type { Client } from "@raftkv/client";
import type { Random } from "@raftkv/kit";
import { Load } from "../load.js";
import type { Turn } from "../load.js";
import { markOf } from "../verdict/verdict.js";
import { append } from "../workloads/append.js";
import { appender } from "../workloads/appender.js";
import { bank } from "../workloads/bank.js";
import { counter } from "../workloads/counter.js";
import { increment } from "../workloads/increment.js";
import { lease } from "../workloads/lease.js";
import { register } from "../workloads/register.js";
import { set } from "../workloads/set.js";
import { stream } from "../workloads/stream.js";
import type { Stage } from "../workloads/workload.js";
import { startBallast } from "./ballast.js";
import { OldVersions } from "./old-versions.js";

/** These workloads can be checked again and again, and bear the ballast's compactions. */
const WORKLOADS = [register, append, bank, set, counter, appender, stream, increment, lease];
/** A request outlasts a cut, so the client sends it again to the restarted nodes (F3). */
const CLIENT_TIMEOUT_MS = 60_000;
const PAUSE_MS = 2;

/** The load of one cluster through all its rounds. It begins no operation while it is held, as it is at first. */
export class RoundLoad extends Load {
  readonly #stage: Stage;
  readonly #versions = new OldVersions();
  #held: Promise<void> | null = null;
  #release = (): void => undefined;

  constructor(endpoints: readonly string[], random: Random) {
    super(() => endpoints, performance.now(), CLIENT_TIMEOUT_MS);
    this.#stage = { load: this, random, pauseMs: PAUSE_MS };
    this.hold();
  }

  async start(): Promise<void> {
    for (const workload of WORKLOADS) await workload.start(this.#stage);
    await startBallast(this.#stage, this.#versions);
  }

  hold(): void {
    this.#held ??= new Promise((resolve) => (this.#release = resolve));
  }

  release(): void {
    this.#held = null;
    this.#release();
  }

  override loop(random: Random, pauseMs: number, turn: Turn): void {
    super.loop(random, pauseMs, async () => {
      await this.#held;
      await turn();
    });
  }

  /**
   * Reads what is stored, and returns what the checkers find in the histories of all rounds so far.
   * @param isLast whether to wait for the leases to expire too, which takes seconds.
   */
  async check(client: Client, { isLast }: { readonly isLast: boolean }): Promise<string[]> {
    const finishing = WORKLOADS.filter((workload) => isLast || workload !== lease);
    const looks = await Promise.allSettled(finishing.map(async (one) => one.finish?.(this.#stage, client)));
    const wrong = looks.flatMap((look) => (look.status === "rejected" ? [String(look.reason)] : []));
    if (this.failure !== null) wrong.push(String(this.failure));
    for (const workload of WORKLOADS) {
      const judged = workload.judge(this.historyOf(workload.name));
      // A short round may leave a workload with nothing to judge.
      if (judged.ok === null || markOf(judged) === "BAD")
        wrong.push(`${workload.name}: ${judged.explanation.split("\n")[0]}`);
    }
    return [...wrong, ...(await this.#versions.check(client, this.#stage.random.fork()))];
  }
}
