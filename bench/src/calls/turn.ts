// One store's turn: the calls, in the order in which they share a fresh cluster.
import { randomBytes, randomInt } from "node:crypto";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { readProcessUse, untilCalm } from "../meters/processes.js";
import type { Call, CallFigures } from "../report/calls-table.js";
import { waitFor } from "../sides/servers.js";
import type { RunningSide } from "../sides/side.js";
import type { CallStore, Connection } from "./stores.js";
import { elapsedMs, inParallel, meanMs } from "./timing.js";

const TRANSACTION_KEYS = 100;
const FOLDER_KEYS = 20;
/** Until its clients have been quiet for this long, raftkv limits a snapshot's bandwidth. */
const QUIET_MS = 1_000;
const RESTART_LIMIT_MS = 120_000;

export interface Turn {
  readonly running: RunningSide;
  /** Is called again after a restart, when another member may lead. */
  readonly openStore: () => Promise<CallStore>;
  /** Returns a session's microseconds. It is null if the store has no such call. */
  readonly session: (() => Promise<number>) | null;
  readonly folder: string;
  readonly only: readonly Call[];
  readonly sizes: {
    readonly keys: number;
    readonly seconds: number;
    readonly idleClients: number;
    readonly idleSeconds: number;
  };
  readonly withNeighbour: boolean;
  readonly onCall: (call: Call) => void;
  readonly signal: AbortSignal;
}

const valueOf = (): string => randomBytes(48).toString("base64");
const padded = (number: number): string => String(number).padStart(7, "0");

export async function takeTurn(turn: Turn): Promise<CallFigures> {
  const { only, running, sizes } = turn;
  const { keys, seconds } = sizes;
  const figures: CallFigures = {};
  let store = await turn.openStore();
  let client = await store.connect();
  const measure = async (
    call: Call,
    ms: () => Promise<number>,
    variant: "" | ":restarted" = "",
  ): Promise<void> => {
    if (!only.includes(call)) return;
    turn.signal.throwIfAborted();
    turn.onCall(call);
    await untilCalm([...running.pids().values()]);
    figures[`${call}${variant}`] = await ms();
    if (turn.withNeighbour && variant === "" && call !== "idle")
      figures[`${call}:neighbour`] = await p99Beside(store, ms);
  };
  /** Stores `count` keys if one of the calls needs them, and returns the revisions of the first and the last. */
  const fill = async (
    calls: Call[],
    count: number,
    keyOf: (at: number) => string,
  ): Promise<[number, number]> => {
    const revisions: number[] = [];
    if (!calls.some((call) => only.includes(call))) return [0, 0];
    await inParallel(count / TRANSACTION_KEYS, 4, async (batch) => {
      const pairOf = (_: unknown, at: number) => [keyOf(batch * TRANSACTION_KEYS + at), valueOf()] as const;
      revisions.push(await client.putAll(Array.from({ length: TRANSACTION_KEYS }, pairOf)));
    });
    return [revisions.reduce((a, b) => Math.min(a, b)), revisions.reduce((a, b) => Math.max(a, b))];
  };
  try {
    await inParallel(3_000, 32, (at) => client.put(`warm/${at % 100}`, valueOf()));
    const lock = await client.locker("lock");
    await measure("lock", () => meanMs(lock, seconds));
    await measure("connect", () => meanMs(async () => (await connectAndPut(store)).close(), seconds));
    if (turn.session !== null) await measure("session", turn.session);

    const [first] = await fill(["replay", "replayOne", "count", "save"], keys, (at) => `keys/${padded(at)}`);
    const replays = async (variant: "" | ":restarted"): Promise<void> => {
      await measure("replay", () => elapsedMs(() => client.replay("keys/", first, keys)), variant);
      await measure(
        "replayOne",
        () => elapsedMs(() => client.replay(`keys/${padded(keys - 1)}`, first, 1)),
        variant,
      );
    };
    await replays("");
    const putAndCount = (): Promise<void> =>
      client.put(`keys/${padded(0)}`, valueOf()).then(() => demand(client.count("keys/"), keys));
    await measure("count", () => meanMs(putAndCount, seconds));
    await delay(QUIET_MS);
    await measure(
      "save",
      async () => 1_000 * (await store.save(join(turn.folder, `${randomInt(1e9)}.snapshot`))),
    );

    const [from, last] = await fill(["past"], keys, (at) => `versions/${padded(at % TRANSACTION_KEYS)}`);
    const readPast = (): Promise<void> =>
      demand(client.rangeAt("versions/", randomInt(from, last + 1)), TRANSACTION_KEYS);
    await measure("past", () => meanMs(readPast, seconds));

    await fill(
      ["list"],
      2 * keys,
      (at) => `folders/${padded(Math.floor(at / FOLDER_KEYS))}/${at % FOLDER_KEYS}`,
    );
    await measure("list", () => elapsedMs(() => demand(client.list("folders/"), (2 * keys) / FOLDER_KEYS)));

    await client.close();
    await restartAll(turn);
    store = await turn.openStore();
    client = await store.connect();
    await client.put("other", valueOf());
    await replays(":restarted");
    await measure("past", () => meanMs(readPast, seconds), ":restarted");
    await measure("idle", () => idleMs(store, turn));
    return figures;
  } finally {
    await client.close();
  }
}

async function demand(found: Promise<number>, wanted: number): Promise<void> {
  if ((await found) !== wanted)
    throw new Error(`a call has found ${await found} keys or folders, not ${wanted}`);
}

async function connectAndPut(store: CallStore): Promise<Connection> {
  const connection = await store.connect();
  await connection.put("other", valueOf());
  return connection;
}

/** Returns the servers' CPU time in a second beside clients that have each written once. */
async function idleMs(store: CallStore, { running, signal, sizes }: Turn): Promise<number> {
  const cpuSeconds = (): number =>
    [...running.pids().values()].reduce((sum, pid) => sum + (readProcessUse(pid)?.cpuSeconds ?? 0), 0);
  const clients: Connection[] = [];
  try {
    await inParallel(sizes.idleClients, 16, async () => clients.push(await connectAndPut(store)));
    await delay(500 * sizes.idleSeconds, undefined, { signal });
    const before = cpuSeconds();
    await delay(1_000 * sizes.idleSeconds, undefined, { signal });
    return (1_000 * (cpuSeconds() - before)) / sizes.idleSeconds;
  } finally {
    await Promise.all(clients.map(async (client) => await client.close()));
  }
}

/** Makes small gets over another connection while `work` runs. They share this process, so they wait for its client too. */
async function p99Beside(store: CallStore, work: () => Promise<unknown>): Promise<number> {
  const client = await store.connect();
  await client.get("warm/0");
  const state = { isOver: false };
  const working = work().finally(() => (state.isOver = true));
  working.catch(() => undefined);
  const waits: number[] = [];
  for (; !state.isOver; await delay(1)) waits.push(await elapsedMs(() => client.get("warm/0")));
  await Promise.all([working, client.close()]);
  return waits.sort((a, b) => a - b)[Math.floor(0.99 * waits.length)] ?? 0;
}

async function restartAll({ running, signal }: Turn): Promise<void> {
  const members = [...running.pids()];
  const limit = { limitMs: RESTART_LIMIT_MS, signal };
  for (const [name] of members) running.signal(name, "SIGTERM");
  await waitFor(
    "the members' end",
    () => Promise.resolve(members.every(([, pid]) => readProcessUse(pid) === null)),
    limit,
  );
  await Promise.all(members.map(([name]) => running.restart(name)));
  for (const [name] of members) await waitFor(`${name}'s restart`, () => running.isServing(name), limit);
}
