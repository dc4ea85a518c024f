import { cpSync, existsSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { PATIENCE_MS, Random, until } from "@raftkv/kit";
import { exitCodeOf, parseNodeOptions, startNode } from "@raftkv/node";
import type { NodeOptions, RunningNode } from "@raftkv/node";
import { inspectLog } from "raft-ts";
import { History, TRANSACTIONS } from "./history.js";
import type { WrongAnswer } from "./history.js";
import { flipBit } from "@raftkv/kit/harness/structures";
import type { Structure } from "@raftkv/kit/harness/structures";

const LOOK = { everyMs: 3 };
const DAMAGED_EXIT = 76;
const SETTINGS = {
  logLevel: "silent",
  tickMs: "2",
  heartbeatMs: "4",
  electionTimeoutMs: "12",
  walSegmentBytes: "64KiB",
  walSealAfterMs: "5",
  logKeepEntries: "1",
} as const;

/** The directory, ports and seed that all trials of one process share. */
export interface Bench {
  readonly dir: string;
  readonly ports: readonly number[];
  readonly seed: number;
}

export interface Trial {
  readonly structure: Structure;
  readonly when: "before the start" | "while it runs";
  readonly seed: number;
}

export const OUTCOMES = ["no harm", "76 at a start", "76 at a read", "killed, then 76", "BROKEN"] as const;

export interface Outcome {
  readonly kind: (typeof OUTCOMES)[number];
  readonly detail: string;
}

/** Runs a single node in this process, on a copy of a prepared data directory with one bit flipped. */
export class Trials {
  readonly #history: History;
  readonly #options: NodeOptions;
  readonly #prepared: string;

  constructor({ dir, ports, seed }: Bench) {
    const [listenClient, listenPeer] = ports.map((port) => `127.0.0.1:${port}`) as [string, string];
    const place = { name: "n1", dataDir: join(dir, "n1"), listenClient, listenPeer };
    this.#options = parseNodeOptions(
      { ...SETTINGS, ...place, init: true, initialCluster: `n1=${listenPeer}` },
      {},
    );
    this.#history = new History(seed);
    this.#prepared = join(dir, "prepared");
  }

  /** Builds a data directory with most of the history in checkpoints and the rest in a sealed log (W3). */
  async prepare(): Promise<void> {
    if (existsSync(this.#prepared)) return;
    const { dataDir } = this.#options;
    const node = await startNode(this.#options);
    const client = await connect({ endpoints: [node.endpoint], timeoutMs: PATIENCE_MS });
    const lease = await client.lease({ ttlSeconds: 3_600 });
    const step = TRANSACTIONS / 4;
    for (let from = 0; from < TRANSACTIONS; from += step) {
      if (from > 0) await fetch(`http://${node.endpoint}/v1/admin/checkpoint`, { method: "POST" });
      await this.#history.write(client, lease.id, from, from + step);
    }
    await client.close();
    await untilSealed(dataDir);
    await node.kill();
    // With this marker file, startup would verify LevelDB's tables, and no read would ever hit the damage.
    rmSync(join(dataDir, "groups", "1", "running"));
    renameSync(dataDir, this.#prepared);
  }

  async run({ seed, structure, when }: Trial): Promise<Outcome> {
    const { dataDir } = this.#options;
    rmSync(dataDir, { recursive: true, force: true });
    cpSync(this.#prepared, dataDir, { recursive: true });
    let place = "";
    const flip = async (): Promise<void> => {
      place = await until(
        `${structure} has bytes`,
        () => flipBit(dataDir, structure, new Random(seed)),
        LOOK,
      );
    };
    let outcome: Outcome | null = null;
    if (when === "before the start") await flip();
    else outcome = await this.#live({ onServing: flip, writes: false });
    // Some files are read only at startup.
    if (outcome === null || outcome.kind === "no harm") outcome = await this.#live({ writes: true });
    return { ...outcome, detail: `${place}: ${outcome.detail}` };
  }

  /** Restarts the node after LevelDB crashed in the last trial. The node must exit and report the cause. */
  async startAgain(): Promise<Outcome> {
    const { detail, kind } = await this.#live({ writes: false });
    return {
      kind: kind === "76 at a start" && detail.includes("SIGBUS") ? "killed, then 76" : "BROKEN",
      detail,
    };
  }

  async #live(plan: {
    readonly onServing?: () => Promise<void>;
    readonly writes: boolean;
  }): Promise<Outcome> {
    let node: RunningNode | null = null;
    let client: Client | null = null;
    let phase: Outcome["kind"] = "76 at a start";
    const wrong: WrongAnswer[] = [];
    try {
      node = await startNode(this.#options);
      await Promise.race([node.ended, untilServing(node)]);
      phase = "76 at a read";
      await plan.onServing?.();
      client = await connect({ endpoints: [node.endpoint], timeoutMs: PATIENCE_MS });
      await Promise.race([node.ended, this.#history.read(client, (answer) => wrong.push(answer))]);
      if (plan.writes) await Promise.race([node.ended, this.#history.overwrite(client)]);
      return { kind: "no harm", detail: "" };
    } catch (error) {
      // Wait for the responses that the node sent before it exited, so that they are checked too.
      await node?.kill().catch(() => undefined);
      await client?.close();
      const isRefused = exitCodeOf(error) === DAMAGED_EXIT && wrong.length === 0;
      return { kind: isRefused ? phase : "BROKEN", detail: String(wrong[0] ?? error) };
    } finally {
      await node?.kill().catch(() => undefined);
      await client?.close();
    }
  }
}

function untilServing(node: RunningNode): Promise<true> {
  const look = async (): Promise<true | null> => {
    const { appliedIndex, lastIndex, role } = await node.status({ hash: false });
    if (role === "failed") await node.ended.catch(() => undefined);
    return role === "failed" || (role === "leader" && appliedIndex === lastIndex) ? true : null;
  };
  return until("the node serves", look, LOOK);
}

async function untilSealed(dataDir: string): Promise<void> {
  const look = async (): Promise<true | null> => {
    let last = "";
    await inspectLog({
      dir: join(dataDir, "wal"),
      onRecords: (records) => void (last = records.at(-1)?.type ?? last),
    });
    return last === "seal" ? true : null;
  };
  await until("the log is sealed", look, LOOK);
}
