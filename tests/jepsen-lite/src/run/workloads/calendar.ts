import { checkLeases } from "@raftkv/checker";
import type { LeaseOperation } from "@raftkv/checker";
import { RaftKvError } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { setTimeout as pause } from "node:timers/promises";
import type { Load } from "../load.js";
import { judgement, lookAtAll } from "./workload.js";
import type { Stage, Workload } from "./workload.js";

const NAME = "calendar";
/** A record is stamped and trimmed by the cluster's time, which is exact only to within a second (F11). A key is not. */
const CLOCK_TOLERANCE_MS = 1_000;
/** Short-lived items expire during the run. Long-lived ones outlast the run, but not a clock jump of a year. */
const SHORT_MS = 3_000;
const LONG_MS = 2 * 86_400_000;
/** All processes share the machine's clock, so this only has to cover rounding to milliseconds. */
const DRIFT_RATIO = 0.01;
/** After healing, overdue items must expire within this time. A wrong timestamp would keep them for years. */
const HEALED_MS_MAX = 30_000;

/** Creates an item that lives for `lifeMs`, and returns a function that tests whether it still exists. */
type Maker = (client: Client, name: string, lifeMs: number) => Promise<() => Promise<boolean>>;

const MAKERS: Readonly<Record<string, Maker>> = {
  async key(client, name, lifeMs) {
    await client.put(name, "", { ttlSeconds: lifeMs / 1000 });
    return async () => (await client.get(name)) !== null;
  },
  async record(client, name, lifeMs) {
    const stream = client.stream(`${NAME}/${lifeMs}`);
    const { first } = await stream.append([{ body: name }]);
    return async () => ((await stream.info())?.first ?? Infinity) <= first;
  },
};

interface Made {
  readonly lifeMs: number;
  readonly isThere: () => Promise<boolean>;
}

/** The items that each run has created, for its final reads. */
const MADE = new WeakMap<Load, Map<string, Made>>();

/** Checks keys with a TTL and records with an age limit, by treating them as leases that are never renewed (F11). */
export const calendar: Workload = {
  name: NAME,
  about: "keys and records that go by their age: none early, and none stays once the clocks are right",
  async start(stage) {
    const client = await stage.load.client();
    const made = new Map<string, Made>();
    MADE.set(stage.load, made);
    for (const keepMs of [SHORT_MS, LONG_MS]) await createStream(stage.load, client, keepMs);
    for (const [kind, make] of Object.entries(MAKERS)) process(stage, client, { kind, make, made });
  },
  async finish({ load }) {
    const made = MADE.get(load) ?? new Map<string, Made>();
    const deadline = load.nowMs() + HEALED_MS_MAX;
    await lookAtAll(load, made.keys(), async (own, key) => {
      const { isThere, lifeMs } = made.get(key) as Made;
      const look = () => load.insist(NAME, own, asking(load, key), () => answer(load, isThere));
      while ((await look()).alive) {
        if (lifeMs === LONG_MS) return;
        if (load.nowMs() > deadline)
          throw new Error(`${key} is still there ${HEALED_MS_MAX} ms after the last fault`);
        await pause(500);
      }
    });
  },
  judge(history) {
    const options = { graceMs: null, driftRatio: DRIFT_RATIO };
    const { expired, findings, looks, ok } = checkLeases(history as LeaseOperation[], options);
    const [first] = findings;
    const facts = `${looks} looks, ${expired} keys and records went`;
    return judgement(history, ok, facts, findings, first === undefined ? [] : [first.operation]);
  },
};

async function createStream(load: Load, client: Client, keepMs: number): Promise<void> {
  for (;;) {
    try {
      await client.stream(`${NAME}/${keepMs}`).create({ keepMs });
      return;
    } catch (error) {
      if (!(error instanceof RaftKvError) || load.isEnding) throw error;
    }
  }
}

function process(
  { load, random: all }: Stage,
  client: Client,
  { kind, made, make }: { readonly kind: string; readonly make: Maker; readonly made: Map<string, Made> },
): void {
  const random = all.fork();
  const own = load.newProcess();
  const names: string[] = [];
  let count = 0;
  load.loop(random, 200, async () => {
    const key = `${NAME}/${kind}/${(count += 1)}`;
    const lifeMs = random.chance(0.8) ? SHORT_MS : LONG_MS;
    const ttlMs = kind === "record" ? lifeMs - CLOCK_TOLERANCE_MS : lifeMs;
    await load.ask(NAME, own, { op: "grant", key, ttlMs, callMs: load.nowMs() }, async () => {
      made.set(key, { lifeMs, isThere: await make(client, key, lifeMs) });
      names.push(key);
      return { returnMs: load.nowMs() };
    });
    // The last 30 items span roughly the short lifetime, so these reads fall around their expiry.
    for (const earlier of [names.at(-1 - random.below(30)), names.at(-1 - random.below(30))]) {
      const { isThere } = made.get(earlier ?? "") ?? {};
      if (earlier !== undefined && isThere !== undefined)
        await load.ask(NAME, own, asking(load, earlier), () => answer(load, isThere));
    }
  });
}

function asking(load: Load, key: string) {
  return { op: "alive", key, callMs: load.nowMs() } as const;
}

async function answer(load: Load, isThere: Made["isThere"]): Promise<{ alive: boolean; returnMs: number }> {
  return { alive: await isThere(), returnMs: load.nowMs() };
}
