// Lets the client's own functions read a queue from this node's store, so that the console knows little of the layout.
import { JOB_STATES, KeyValue } from "@raftkv/client/internal";
import type { JobState, QueueReader } from "@raftkv/client/internal";
import { Layout, endOf } from "@raftkv/client/queue-layout";
import type { KeyRange, KeyValue as StoredKey, Limits } from "@raftkv/protocol";
import { setImmediate } from "@raftkv/base/timers";
import { byteString } from "../../call.js";
import { Refusal } from "../../replies.js";
import type { ConsoleUser } from "../../console-user.js";

/** A count stops here, so that a long queue costs the node no more than a short one. */
const COUNT_MAX = 10_000;
/** The same limit for the entries that are read to count the items of an ordered queue. */
const FOLDER_ENTRIES_MAX = 50_000;
const LARGE_BYTES = 64 * 1024;
const PAGE_BYTES = 1024 * 1024;

/** The arguments by which a call names a queue. "place" and "key" are kinds of byte strings (see call.ts). */
export const QUEUE_NAME = { namespace: "place", name: "key" } as const;

/** A queue at one revision. */
export interface StoredQueue extends QueueReader {
  readonly revision: number;
  /** The cluster's time at its last entry. */
  readonly loggedMs: number;
  readonly nowMs: number;
  readonly mayWrite: boolean;
  readonly limits: () => Limits;
  /** Each range that has more than `COUNT_MAX` keys is noted here by its start, once `client.count` has met it. */
  readonly cutCounts: ReadonlySet<string>;
  /** Large job data has its own key, the payload. This reader hides those keys, so that a list does not parse them. */
  readonly withoutPayloads: QueueReader;
  get(key: string): KeyValue<string> | null;
}

/** Runs `run` on the queue at one revision. The queue can be read only until `run` settles. */
export function readQueue<Result>(
  user: ConsoleUser,
  { name, namespace }: { readonly name: Buffer; readonly namespace: Buffer },
  run: (queue: StoredQueue) => Promise<Result>,
): Promise<Result> {
  const layout = new Layout(name.toString(), namespace.toString());
  // In key order, a queue's keys run from its items to `result/`. The user must be allowed to read them all.
  const whole = rangeOf({ start: layout.folders, end: endOf(layout.result) });
  return user.read(whole, async ({ isWanted, machine, rights, store, viewer }) => {
    const pinned = store.hold(store.revision);
    const { revision } = pinned;
    const loggedMs = machine.calendar.originMs + machine.logTimeMs;
    const cutCounts = new Set<string>();
    let folderEntries = 0;
    const get = (key: string): KeyValue<string> | null => {
      const found = pinned.get(Buffer.from(key));
      return found === null ? null : keyValueOf(found);
    };
    const client: QueueReader["client"] = {
      get: (key) => Promise.resolve(get(key)),
      async getRange(bounds, { keysOnly = false, limit = 0 }) {
        const isInFolders = bounds.start.startsWith(layout.folders);
        if (isInFolders && folderEntries > FOLDER_ENTRIES_MAX) {
          cutCounts.add(layout.folders);
          return { revision, entries: [], more: false };
        }
        const size = limit === 0 ? {} : { limit, maxBytes: PAGE_BYTES };
        const { entries, more } = await pinned.range({ range: rangeOf(bounds), keysOnly, isWanted, ...size });
        if (isInFolders) folderEntries += entries.length;
        return { revision, entries: entries.map(keyValueOf), more };
      },
      async count(bounds) {
        const query = { range: rangeOf(bounds), keysOnly: true, limit: COUNT_MAX, isWanted };
        const { entries, more } = await pinned.rangeList(query);
        if (more) cutCounts.add(bounds.start);
        return entries.length;
      },
      async history(key, { toRevision }) {
        const range = rangeOf({ start: key, end: `${key}\0` });
        const query = { range, fromRevision: 0, toRevision, limit: 1, isDeleted: false };
        const { revisions } = await machine.past.history(query, viewer);
        return {
          entries: revisions.map(({ timeMs }) => ({ time: timeMs === null ? null : new Date(timeMs) })),
        };
      },
    };
    let turn: Promise<unknown> = Promise.resolve();
    const getUnlessPayload = async (key: string) => {
      const kv = key.startsWith(layout.payload) ? null : get(key);
      // Items are parsed, so each large one gets a turn of the event loop, or a page would hold up the node's heartbeats.
      if (kv && kv.value.length > LARGE_BYTES)
        await (turn = turn.then(() => new Promise((go) => setImmediate(() => go(null)))));
      return kv;
    };
    const stm = { prefix: byteString(namespace) };
    try {
      return await run({
        client,
        layout,
        stm,
        revision,
        // The cluster's time has reached that of its last entry, even if this node's clock is behind.
        nowMs: Math.max(Date.now(), loggedMs),
        loggedMs,
        mayWrite: rights.writable.covers(whole),
        limits: () => user.service.limits,
        cutCounts,
        withoutPayloads: { layout, stm, client: { ...client, get: getUnlessPayload } },
        get,
      });
    } finally {
      pinned.release();
    }
  });
}

/** Returns the key that holds a job in its state, and the name of the job's entry. A dead job has no entry. */
export function entryOf(queue: StoredQueue, { id, state }: { id: string; state: JobState }) {
  const { dead, due, job, result } = queue.layout;
  // An entry's name is looked up under `job`, or else is the id itself.
  const name = state === "dead" ? "" : (queue.get(job + id)?.text() ?? id);
  return { name, kv: queue.get(state === "done" ? result + id : state === "dead" ? dead + id : due + name) };
}

export function stateOf(text: string): JobState {
  const state = JOB_STATES.find((one) => one === text);
  if (state === undefined) throw new Refusal("INVALID_ARGUMENT", `a job is ${JOB_STATES.join(", ")}`);
  return state;
}

function keyValueOf(stored: StoredKey): KeyValue<string> {
  return new KeyValue(Buffer.from(stored.key).toString(), stored.value, stored);
}

function rangeOf({ end, start }: { readonly start: string; readonly end: string }): KeyRange {
  return { start: Buffer.from(start), end: Buffer.from(end) };
}
