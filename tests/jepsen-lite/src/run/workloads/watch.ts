import { checkWatches } from "@raftkv/checker";
import type { Change, WatchMessage, WatchOperation } from "@raftkv/checker";
import { put } from "@raftkv/client";
import type { Client, WatchEvent } from "@raftkv/client";
import type { Load } from "../load.js";
import { judgement } from "./workload.js";
import type { Stage, Workload } from "./workload.js";

const KEYS = 8;
const CHANGES_MAX = 3;
const WRITERS = 2;
const WATCHERS = 3;
/** A watch is closed after this long, and the next one resumes where it stopped. */
const STREAM_MS = [300, 6_000] as const;
const LAST_LOOK_MS = 180_000;
const STORE = "watch";
const START = "watch/";
const END = "watch0";

/** Changes a few keys while watches are repeatedly closed and resumed (F6). */
export const watch: Workload = {
  name: "watch",
  about: "watches that are left and resumed: complete, in order, once, atomic",
  async start(stage) {
    const { load } = stage;
    const client = await load.client();
    const values = { next: 0 };
    for (let at = 0; at < WRITERS; at += 1) writer(stage, client, values);
    for (let at = 0; at < WATCHERS; at += 1) watcher(stage, await load.client(), `w${at}`);
  },
  async finish({ load }, client) {
    // Watch the whole history again from the first revision.
    const { entries } = await client.getRange({ prefix: START });
    const newest = Math.max(0, ...entries.map((kv) => kv.modRevision));
    const deadline = load.nowMs() + LAST_LOOK_MS;
    if (newest === 0) return;
    const reached = (received: readonly WatchMessage[]): number => {
      const last = received.at(-1);
      return last !== undefined && "revision" in last ? last.revision : 0;
    };
    const last = { process: load.newProcess(), name: "last", from: 1 };
    const isEnough = (received: readonly WatchMessage[]): boolean =>
      reached(received) >= newest || load.nowMs() > deadline;
    const received = await stream(load, client, last, isEnough);
    if (reached(received ?? []) < newest)
      throw new Error(
        `a watch from the first revision on told up to ${reached(received ?? [])} of ${newest}`,
      );
    await isToldLive(load, client);
  },
  judge(history) {
    const { findings, messages, ok, streams } = checkWatches(history as WatchOperation[]);
    const [first] = findings;
    const facts = `${streams} streams, ${messages} messages`;
    return judgement(history, ok, facts, findings, first === undefined ? [] : [first.watch]);
  },
};

/** Checks that a watch receives a live event, which takes a different code path from historical events. */
async function isToldLive(load: Load, client: Client): Promise<void> {
  const watched = client.watch({ prefix: START });
  const timer = setTimeout(() => watched.close(), LAST_LOOK_MS);
  try {
    await watched.started;
    const key = `${START}live`;
    const invocation = { op: "change", key: STORE, changes: [[key, "live"]] } as const;
    const answer = await load.ask(STORE, load.newProcess(), invocation, () => client.put(key, "live"));
    if (answer === null) throw new Error("a put behind the last fault was refused");
    for await (const event of watched) if (event.revision >= answer.revision) return;
    throw new Error(`a watch was not told of revision ${answer.revision} within ${LAST_LOOK_MS} ms`);
  } finally {
    clearTimeout(timer);
    watched.close();
  }
}

function writer({ load, pauseMs, random: all }: Stage, client: Client, values: { next: number }): void {
  const random = all.fork();
  const process = load.newProcess();
  load.loop(random, pauseMs, async () => {
    if (random.chance(0.15)) {
      const key = START + random.below(KEYS);
      await load.ask(STORE, process, { op: "delete", key }, async () => {
        const { deleted, revision } = await client.delete(key);
        return { deleted: deleted > 0, revision };
      });
      return;
    }
    const changes = new Map<string, string>();
    for (let count = random.between(1, CHANGES_MAX); count > 0; count -= 1) {
      changes.set(START + random.below(KEYS), String(values.next));
      values.next += 1;
    }
    const invocation = { op: "change", key: STORE, changes: [...changes] } as const;
    await load.ask(STORE, process, invocation, async () => {
      const puts = [...changes].map(([key, value]) => put(key, value));
      const { revision } = await client
        .txn()
        .then(...puts)
        .commit();
      return { revision };
    });
  });
}

function watcher({ load, random: all }: Stage, client: Client, name: string): void {
  const random = all.fork();
  const process = load.newProcess();
  let from = 1;
  load.loop(random, 50, async () => {
    const untilMs = load.nowMs() + random.between(...STREAM_MS);
    const received = await stream(load, client, { process, name, from }, () => false, untilMs);
    const last = received?.at(-1);
    if (last !== undefined && "revision" in last) from = last.revision + 1;
  });
}

/** Runs one watch until `isEnough` returns true or `untilMs` has passed. */
async function stream(
  load: Load,
  client: Client,
  { from, name, process }: { readonly process: number; readonly name: string; readonly from: number },
  isEnough: (received: readonly WatchMessage[]) => boolean,
  untilMs: number = load.nowMs() + LAST_LOOK_MS,
): Promise<readonly WatchMessage[] | null> {
  const invocation = { op: "watch", key: STORE, watcher: name, start: START, end: END, from } as const;
  const answer = await load.ask(STORE, process, invocation, async () => {
    const received: WatchMessage[] = [];
    const watched = client.watch({ prefix: START }, { fromRevision: from });
    const timer = setTimeout(() => watched.close(), untilMs - load.nowMs());
    try {
      for await (const events of watched.transactions()) {
        received.push(messageOf(events));
        if (isEnough(received)) break;
      }
    } finally {
      clearTimeout(timer);
    }
    return { received };
  });
  return answer?.received ?? null;
}

function messageOf(events: readonly WatchEvent<string>[]): WatchMessage {
  const changes = events.map(({ key, kv }): Change => [key, kv?.text() ?? null]);
  return { revision: events[0]?.revision ?? 0, changes };
}
