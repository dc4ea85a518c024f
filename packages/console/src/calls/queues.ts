// These calls read the stored layout of the client's work queues (docs/reference/queues.md).
import { randomBytes } from "node:crypto";
import { Claims, countedRanges, queueOfTimeStream, revival, sumCounts } from "@raftkv/client/internal";
import { Layout, QUEUES_PREFIX, decodeJob, endOf, entryName, nameOf } from "@raftkv/client/queue-layout";
import { prefixRange, singleKey } from "@raftkv/protocol";
import type { KeyRange } from "@raftkv/protocol";
import { byteString, defineCall } from "../call.js";
import { Refusal } from "../replies.js";
import { Scan } from "../scan.js";
import type { View } from "../visitor.js";

const PAGE = 25;
/** A count stops here, so that a long queue costs the node no more than a short one. */
const COUNT_MAX = 10_000;
const PAGE_BYTES = 1024 * 1024;
const PREVIEW_BYTES = 200;
const QUEUE_KEY = /^queues\/([^/]+)\/v1\//;

const queues = defineCall({
  kind: "read",
  takes: { namespace: "place", from: "place" },
  run: (visitor, { from, namespace }) =>
    visitor.read("login", async (view) => {
      const scan = new Scan(view, {
        prefix: Buffer.concat([namespace, Buffer.from(QUEUES_PREFIX)]),
        from,
        batch: 16,
      });
      const names: string[] = [];
      for await (const entries of scan.batches()) {
        const [found, name] = entries.flatMap(
          ({ key }) => QUEUE_KEY.exec(byteString(key).slice(namespace.length)) ?? [],
        );
        if (found === undefined || name === undefined) continue;
        const root = byteString(namespace) + found;
        if (names.length === PAGE) return { names, next: root };
        names.push(name);
        scan.moveTo(prefixRange(Buffer.from(root, "latin1")).end);
      }
      return { names, next: scan.cursor };
    }),
});

/** Lists the queues of all namespaces but the empty one. It reads no key, because the names of streams are in memory. */
const namespacedQueues = defineCall({
  kind: "read",
  takes: { after: "place" },
  run: (visitor, { after }) =>
    visitor.read("login", ({ machine, rights }) => {
      const queueOf = (stream: Uint8Array) => queueOfTimeStream(byteString(stream));
      const { more, streams } = machine.streams.list({
        prefix: Buffer.alloc(0),
        after: after.length === 0 ? null : after,
        limit: PAGE,
        isShown: (stream) =>
          (queueOf(stream)?.namespace ?? "") !== "" && rights.toReadStream(stream) === null,
      });
      const last = more ? streams.at(-1) : undefined;
      return {
        queues: streams.flatMap(({ name }) => queueOf(name) ?? []),
        next: last === undefined ? null : byteString(last.name),
      };
    }),
});

/** Counts the jobs in each state. `more` says that a count has stopped at its limit. */
const queueCounts = defineCall({
  kind: "read",
  takes: { namespace: "place", name: "key" },
  run(visitor, { name, namespace }) {
    const layout = new Layout(name.toString(), namespace.toString());
    return visitor.read(rangeOf(layout.claim, endOf(layout.due)), async (view) => {
      const held = view.store.hold(view.store.revision);
      const query = { keysOnly: true, limit: COUNT_MAX, isWanted: view.isWanted };
      try {
        const now = nowMs(view);
        const ranges = countedRanges(layout, now);
        const lists: { readonly entries: { readonly length: number }; readonly more: boolean }[] = [];
        for (const { start, end } of ranges)
          lists.push(await held.rangeList({ ...query, range: rangeOf(start, end) }));
        const isCut = (...kinds: string[]): boolean =>
          ranges.some(({ kind }, at) => kinds.includes(kind) && lists[at]?.more === true);
        const { active, more } = await activeEntries(held, layout, view);
        const counts = sumCounts(
          lists.map(({ entries }) => entries.length),
          active,
          now,
        );
        return {
          waiting: { count: Math.max(0, counts.waiting), more: isCut("due") },
          delayed: { count: counts.delayed, more: isCut("later", "held") },
          active: { count: counts.active, more },
          dead: { count: counts.dead, more: isCut("dead") },
        };
      } finally {
        held.release();
      }
    });
  },
});

const deadJobs = defineCall({
  kind: "read",
  takes: { namespace: "place", name: "key", from: "place" },
  run(visitor, { from, name, namespace }) {
    const layout = new Layout(name.toString(), namespace.toString());
    const whole = rangeOf(layout.dead, endOf(layout.dead));
    return visitor.read(whole, async ({ isWanted, rights, store }) => {
      const range = { start: Buffer.concat([whole.start, from]), end: whole.end };
      const { entries, more } = await store.range({ range, limit: PAGE, maxBytes: PAGE_BYTES, isWanted });
      const jobs = entries.map(({ key, modRevision, value }) => {
        const id = key.subarray(whole.start.length);
        const { data, diedAtMs, error, failed } = decodeJob(value);
        const payloadKey = Buffer.concat([Buffer.from(layout.payload), id]);
        // Large data is stored in a key of its own.
        const hasPayload = data.length === 0 && rights.readable.has(payloadKey);
        const all = (hasPayload ? store.get(payloadKey)?.value : null) ?? data;
        const preview = byteString(all.subarray(0, PREVIEW_BYTES));
        const dataKey = byteString(hasPayload ? payloadKey : key);
        return {
          id: byteString(id),
          modRevision,
          failed,
          error,
          diedAtMs,
          preview,
          bytes: all.length,
          dataKey,
        };
      });
      const mayRetry = rights.writable.covers(rangeOf(layout.dead, endOf(layout.job)));
      return { jobs, mayRetry, next: more ? `${jobs.at(-1)?.id}\0` : null };
    });
  },
});

/** Gives a dead job all its attempts again, as `Queue.retry` does. Time 0 is due by every worker's clock. */
const retryJob = defineCall({
  kind: "write",
  takes: { namespace: "place", name: "key", id: "key" },
  async run(visitor, given) {
    const [layout, id] = [new Layout(given.name.toString(), given.namespace.toString()), given.id.toString()];
    const deadKey = Buffer.from(layout.dead + id);
    const range = singleKey(deadKey);
    const dead = await visitor.read(range, ({ store }) => store.get(deadKey));
    if (dead === null) throw new Refusal("JOB_NOT_FOUND", "this job is not dead any more");
    const job = decodeJob(dead.value);
    const payloadKey = Buffer.from(layout.payload + id);
    const readPayload = () =>
      visitor.read(singleKey(payloadKey), ({ store }) => store.get(payloadKey)?.value);
    if (!isJson(job.data.length > 0 ? job.data : await readPayload()))
      throw new Refusal("INVALID_VALUE", "the stored job is damaged, so it cannot run again");
    const entry = entryName(0, Date.now() * 1_000, randomBytes(8).toString("hex"));
    const isDone = await visitor.commit(
      { range, target: "mod", relation: "=", operand: dead.modRevision },
      revival(layout, id, job, entry).map(({ op }) => op),
    );
    if (!isDone) throw new Refusal("JOB_NOT_FOUND", "somebody has retried or removed this job meanwhile");
    return {};
  },
});

/** The cluster's time has reached that of its last entry, even if this node's clock is behind. */
function nowMs({ machine }: View): number {
  return Math.max(Date.now(), machine.calendar.originMs + machine.logTimeMs);
}

/** Returns the entries that a living worker holds. The shifts are read apart, so that many claims cannot hide them. */
async function activeEntries(held: ReturnType<View["store"]["hold"]>, layout: Layout, { isWanted }: View) {
  const read = (start: string, end: string) =>
    held.range({ range: rangeOf(start, end), maxBytes: PAGE_BYTES, isWanted });
  const [{ entries, more }, shifts] = [
    await read(layout.claim, layout.claimer),
    await read(layout.claimer, endOf(layout.claimer)),
  ];
  const keys = [...entries, ...shifts.entries].map((kv) => ({ ...kv, key: Buffer.from(kv.key).toString() }));
  const active = new Claims(layout, held.revision, keys).heldByLiveShifts().flatMap((version) => {
    const name = nameOf(version);
    return version === `${name} ${held.peek(Buffer.from(layout.due + name))?.modRevision}` ? { name } : [];
  });
  return { active, more };
}

function isJson(bytes: Uint8Array | undefined): boolean {
  try {
    JSON.parse(Buffer.from(bytes ?? []).toString());
    return true;
  } catch {
    return false;
  }
}

function rangeOf(start: string, end: string): KeyRange {
  return { start: Buffer.from(start), end: Buffer.from(end) };
}

export const QUEUE_CALLS = { queues, namespacedQueues, queueCounts, deadJobs, retryJob };
