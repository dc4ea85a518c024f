import { rmSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { RaftKvError } from "@raftkv/client";
import { metricOf, until } from "@raftkv/kit";
import type { Random } from "@raftkv/kit";
import { NodeFailure } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import type { NodeStatus } from "@raftkv/node";
import { NO_HEALING } from "../testbed/node-settings.js";
import { Testbed } from "../testbed/testbed.js";
import { twoLeaders } from "../verdict/logs.js";
import { replayLog } from "./replay/replay.js";
import { RoundLoad } from "./round-load.js";

/** Limits the wait for acknowledged writes, so that a round stays short on a busy machine. */
const ACKNOWLEDGED_MS_MAX = 3_000;
/** The maximum number of additional power cuts during startup in one round. */
const STARTS_CUT_MAX = 2;
/** The time that a returning node needs to receive a snapshot. */
const RECEIVES_MS_MAX = 1_500;
/** The probability that a cut loses all unsynced changes rather than a random part of them. */
const LOSES_ALL = 0.3;

/** A round's load runs for a random fraction of `loadMs`, and until a random fraction of `writes` is acknowledged. */
export interface RoundSize {
  readonly loadMs: number;
  readonly writes: number;
}

export interface LifeOptions {
  readonly dir: string;
  readonly shim: string;
  /** The environment of the node processes. */
  readonly env: NodeJS.ProcessEnv;
  readonly random: Random;
  /** See `CutOptions.ordered`. */
  readonly ordered: boolean;
  readonly size: RoundSize;
}

export interface Round {
  readonly cuts: number;
  /** The number of snapshots installed. A snapshot installed just before the cut may be missed. */
  readonly snapshots: number;
  /** The problems found, if any. */
  readonly wrong: readonly string[];
}

/**
 * One cluster that goes through a series of power cuts. Each round applies load, cuts the power at a random moment,
 * restarts the nodes, and compares their data with the acknowledged writes.
 */
export class Life {
  readonly #options: LifeOptions;
  readonly #nodes: NodeProcesses;
  readonly #cluster: Testbed;
  readonly #load: RoundLoad;

  private constructor(options: LifeOptions, cluster: Testbed) {
    this.#options = options;
    this.#cluster = cluster;
    this.#nodes = cluster.processes;
    this.#load = new RoundLoad(this.#nodes.endpoints, options.random.fork());
  }

  /** @throws {NodeFailure} if the cluster does not start. */
  static async begin(options: LifeOptions): Promise<Life> {
    const { dir, shim } = options;
    // The leaders of all terms are read from the logs.
    const env = { ...options.env, ...NO_HEALING, RAFTKV_LOG_LEVEL: "info" };
    const life = new Life(options, await Testbed.start({ nodes: 3, dir, env, shim, bare: true, disk: null }));
    try {
      await life.#cluster.unlessBroken(life.#load.start());
    } catch (error) {
      await life.end({ keep: true });
      throw error;
    }
    return life;
  }

  get acknowledged(): number {
    return this.#load.writes.length;
  }

  /** Runs one round. Problems are returned rather than thrown. */
  async round({ isLast }: { readonly isLast: boolean }): Promise<Round> {
    const { dir, random } = this.#options;
    const wrong: string[] = [];
    let [cuts, snapshots] = [0, 0];
    try {
      await this.#cluster.unlessBroken(this.#nodes.settled());
      snapshots += await this.#loadUntilKilled(random.below(this.#options.size.loadMs));
      this.#cut(this.#nodes.names);
      cuts += 1;
      // Sometimes cut the power again during startup, so that the writes of recovery are lost as well.
      while (cuts <= STARTS_CUT_MAX && random.chance(0.2)) {
        this.#startMissing();
        await delay(random.below(1_200));
        await this.#cluster.kill(this.#cluster.names);
        this.#cut(this.#nodes.names);
        cuts += 1;
      }
      await this.#cluster.startAll();
      wrong.push(...(await this.#compare(isLast)));
      snapshots += await this.#snapshotsInstalled();
    } catch (error) {
      if (!(error instanceof NodeFailure || error instanceof RaftKvError)) throw error;
      wrong.push(error.message);
    }
    const found = new Set([...this.#cluster.findings, ...wrong, ...twoLeaders(dir)]);
    return { cuts, snapshots, wrong: [...found] };
  }

  /** Stops the nodes, and deletes their directories unless `keep` is set. */
  async end({ keep }: { readonly keep: boolean }): Promise<void> {
    await this.#load.close();
    await this.#cluster.close();
    if (!keep) rmSync(this.#options.dir, { recursive: true, force: true });
  }

  /** Cuts the power of these nodes, which must already be dead. */
  #cut(names: readonly string[]): void {
    const { ordered, random } = this.#options;
    const losesAll = random.chance(LOSES_ALL);
    for (const name of names) this.#cluster.losePower(name, losesAll ? null : random.fork(), { ordered });
  }

  #startMissing(): void {
    for (const name of this.#cluster.names) this.#cluster.start(name);
  }

  /** Counts the snapshots that the running processes have installed. */
  async #snapshotsInstalled(): Promise<number> {
    const counts = this.#nodes.endpoints.map((endpoint) =>
      metricOf(endpoint, "raftkv_snapshots_received_total").catch(() => 0),
    );
    return (await Promise.all(counts)).reduce((sum, count) => sum + count, 0);
  }

  async #loadUntilKilled(forMs: number): Promise<number> {
    const { random } = this.#options;
    this.#load.release();
    // Usually wait for some acknowledged writes, so that a slow machine also makes progress before the cut.
    const writes = random.chance(0.8) ? 1 + random.below(this.#options.size.writes) : 0;
    try {
      // A cut before the cluster's first acknowledged write would test nothing.
      const first = until("a write is acknowledged", () => this.acknowledged > 0).catch((error: Error) => {
        throw new NodeFailure(error.message);
      });
      const moment = [delay(forMs), first, this.#acknowledgedMore(writes)];
      const [snapshots] = await this.#cluster.unlessBroken(Promise.all([this.#fallBehind(forMs), ...moment]));
      return snapshots;
    } finally {
      this.#load.hold();
      await this.#cluster.unlessBroken(this.#cluster.kill(this.#cluster.names));
    }
  }

  /**
   * Sometimes kills one node early and restarts it either before the cut or together with the others. The node then
   * needs a snapshot if the log was compacted in the meantime. Returns the number of snapshots installed.
   */
  async #fallBehind(forMs: number): Promise<number> {
    const { random } = this.#options;
    if (!random.chance(0.5)) return 0;
    const name = random.pick(this.#nodes.names);
    const [awayMs, backMs] = [
      random.below(forMs + 1),
      random.below(Math.min(RECEIVES_MS_MAX, this.#options.size.loadMs)),
    ];
    await this.#cluster.kill([name]);
    if (random.chance(0.5)) this.#cut([name]);
    if (random.chance(0.3)) return 0;
    await delay(awayMs);
    this.#startMissing();
    // The cut may hit the node while it starts, while it receives or installs a snapshot, or afterwards.
    if (random.chance(0.7)) await this.#listens(name);
    await delay(backMs);
    return this.#snapshotsInstalled();
  }

  /** Waits for the node to answer. If its startup is slow, the load is paused so that the round stays small. */
  async #listens(name: string): Promise<void> {
    const answers = this.#nodes.reach(`${name} answers`, () => this.#nodes.status(name));
    await Promise.race([answers, delay(this.#options.size.loadMs)]);
    this.#load.hold();
    await answers;
    this.#load.release();
  }

  async #acknowledgedMore(writes: number): Promise<void> {
    const wanted = this.acknowledged + writes;
    const deadline = performance.now() + ACKNOWLEDGED_MS_MAX;
    while (this.acknowledged < wanted && performance.now() < deadline) await delay(2);
  }

  async #compare(isLast: boolean): Promise<string[]> {
    const client = await this.#cluster.unlessBroken(this.#load.client());
    const wrong = await this.#cluster.unlessBroken(this.#load.check(client, { isLast }));
    await client.close();
    const replicas = await this.#nodes.converged(this.#nodes.names);
    const shown = new Set(replicas.map(contents));
    if (shown.size !== 1) wrong.push(`the replicas differ: ${replicas.map(describe).join("; ")}`);
    wrong.push(...(await this.#compareWithReplay(replicas)));
    return wrong;
  }

  /** Replays the log from its first entry, and checks that the result matches the replicas' state. */
  async #compareWithReplay(replicas: readonly NodeStatus[]): Promise<string[]> {
    const { dir, random } = this.#options;
    const replica = random.pick(replicas);
    const { name, stateHash, stateHashIndex } = replica;
    const names = [name, ...this.#nodes.names.filter((other) => other !== name)];
    const logs = names.map((one) => this.#cluster.logOf(one));
    const replayed = await replayLog(logs, stateHashIndex ?? 0, random.fork(), dir);
    if (replayed.hash === stateHash) return [];
    const { contents, revision, state } = replayed;
    return [
      `the log up to ${stateHashIndex} leads to revision ${revision}, contents ${contents}, state ${state}; ${describe(replica)}`,
    ];
  }
}

const contents = ({ stateHash, stateHashIndex }: NodeStatus): string => `${stateHashIndex} ${stateHash}`;

function describe({ hash, hashRevision, name, stateHash, stateHashIndex }: NodeStatus): string {
  return `${name} at index ${stateHashIndex} shows revision ${hashRevision}, contents ${hash}, with the state ${stateHash}`;
}
