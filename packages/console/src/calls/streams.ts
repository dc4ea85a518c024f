// The calls that show streams and their consumers. A stream holds the records with the numbers [first, next). They are
// stored in "chunks", one key for each append. A consumer keeps its "position" in an ordinary key: the number of its
// next record, or a time at which to start.
import { parsePosition, queueOfTimeStream, resumeOf } from "@raftkv/client/internal";
import { chunkKey, chunkRange, decodeChunk, parseChunkKey } from "@raftkv/protocol";
import { singleKey } from "@raftkv/base";
import type { StreamInfo, StreamRecordBytes } from "@raftkv/protocol";
import type { KeyValue } from "@raftkv/store";
import { byteString, defineCall, defineRead } from "../call.js";
import { Refusal } from "../replies.js";
import { Scan } from "../scan.js";
import type { View } from "../console-user.js";

const PAGE = 50;
const PREVIEW_BYTES = 200;
const CHUNKS_BYTES = 2 * 1024 * 1024;
/** A consumer's position is a short JSON object with this beginning, or a number (docs/reference/streams.md). */
const POSITION = { start: /^(?:\{"next":|\s*\d+\s*$)/, bytesMax: 512 };
/** How many earlier versions `positionWithStream` reads. It is small, because every counter looks like a position. */
const REWINDS_MAX = 3;

type Position = NonNullable<ReturnType<typeof positionIn>>;

interface StreamRecord extends StreamRecordBytes {
  readonly seq: number;
  readonly timestampMs: number;
}

export interface RecordsPage {
  readonly stream: ReturnType<typeof shownStream> | null;
  readonly state: string;
  readonly records: { seq: number; timestampMs: number; bytes: number; preview: string }[] | null;
}

const streams = defineRead({ prefix: "place", after: "place" }, ({ machine, rights }, { after, prefix }) => {
  // `toReadStream` returns a denial, or null if the user may read the stream. A work queue's time stream is hidden,
  // because its empty records only tell the queue's clients the time.
  const isShown = (name: Uint8Array): boolean =>
    rights.toReadStream(name) === null && queueOfTimeStream(byteString(name)) === null;
  const page = machine.streams.list({
    prefix,
    after: after.length === 0 ? null : after,
    limit: PAGE,
    isShown,
  });
  return { streams: page.streams.map(shownStream), more: page.more };
});

/**
 * Lists the newest records before the number `before`, or before the stream's end if that is 0. The records are null if
 * the stream is still in the state `known`, which is the `state` of an earlier result.
 */
const records = defineCall({
  kind: "read",
  takes: { name: "key", before: "count", known: "text" },
  run: (user, { before, known, name }) =>
    user.read(chunkRange(name), async (view): Promise<RecordsPage> => {
      const stream = view.machine.streams.info(name);
      if (stream === null) return { stream, state: "", records: [] };
      const end = before === 0 ? stream.next : before;
      const state = `${stream.id} ${stream.first} ${Math.min(end, stream.next)}`;
      if (state === known) return { stream: shownStream(stream), state, records: null };
      const newestRecords = await recordsBefore(view, stream, end, PAGE);
      const rows = newestRecords.map(({ body, seq, timestampMs }) => ({
        seq,
        timestampMs,
        bytes: body.length,
        preview: byteString(body.subarray(0, PREVIEW_BYTES)),
      }));
      return { stream: shownStream(stream), state, records: rows };
    }),
});

const record = defineCall({
  kind: "read",
  takes: { name: "key", seq: "count" },
  async run(user, { name, seq }) {
    const storedRecord = await user.read(chunkRange(name), (view) => recordAt(view, name, seq));
    if (storedRecord === null)
      throw new Refusal("NOT_FOUND", `record ${seq} has been trimmed, or does not exist yet`);
    const headers = storedRecord.headers.map(([key, value]) => [byteString(key), byteString(value)] as const);
    return { timestampMs: storedRecord.timestampMs, body: byteString(storedRecord.body), headers };
  },
});

/** Takes one step in the search for a stream's consumers. A consumer may keep its position under any key. */
const findConsumers = defineCall({
  kind: "read",
  takes: { name: "key", prefix: "place", from: "place" },
  run: (user, { from, name, prefix }) =>
    user.read(chunkRange(name), async (view) => {
      const scan = new Scan(view, { prefix, from, batch: 256, withValues: true });
      const isOurs = testOfPositions(view, name);
      const keys: string[] = [];
      let searched = 0;
      for await (const entries of scan.batches()) {
        searched += entries.length;
        for (const entry of entries) {
          const position = positionWithStream(view, entry);
          if (position !== null && (await isOurs(position))) keys.push(byteString(entry.key));
        }
      }
      return { keys, searched, bytes: scan.bytes, next: scan.cursor };
    }),
});

/** Returns how far a consumer is behind, or null if its key or its stream is gone. */
const lag = defineCall({
  kind: "read",
  takes: { name: "key", key: "key" },
  async run(user, { key, name }) {
    const position = positionIn(await user.read(singleKey(key), ({ store }) => store.get(key)));
    return user.read(chunkRange(name), async (view) => {
      const stream = view.machine.streams.info(name);
      if (position === null || stream === null) return null;
      const from = resumeOf(position, stream);
      let next: number;
      // A consumer that starts at a time has no record number yet, so the first chunk from that time on supplies it.
      if ("seq" in from) next = from.seq;
      else {
        const { first } = stream;
        const { chunk } = await view.machine.streams.seek(name, { by: "time", at: from.timestampMs });
        next = Math.max(first, chunk);
      }
      const oldest = await recordAt(view, name, Math.max(next, stream.first));
      const waitingMs = oldest === null ? 0 : Math.max(0, Date.now() - oldest.timestampMs);
      const trimmed = Math.max(0, stream.first - next);
      return { next, records: Math.max(0, stream.next - next - trimmed), trimmed, waitingMs };
    });
  },
});

function shownStream({ fence, name, ...rest }: StreamInfo) {
  return { ...rest, name: byteString(name), fence: byteString(fence) };
}

async function recordAt(view: View, name: Uint8Array, seq: number): Promise<StreamRecord | null> {
  const stream = view.machine.streams.info(name);
  if (stream === null || seq >= stream.next) return null;
  const [found] = await recordsBefore(view, stream, seq + 1, 1);
  return found?.seq === seq ? found : null;
}

/** Returns up to `limit` records, newest first. A chunk's key has the number of the chunk's first record. */
async function recordsBefore(
  { store }: View,
  { first, name }: StreamInfo,
  before: number,
  limit: number,
): Promise<StreamRecord[]> {
  const result: StreamRecord[] = [];
  if (before <= first) return result;
  const range = { start: chunkRange(name).start, end: chunkKey(name, before) };
  const { entries } = await store.range({ range, order: "descending", limit, maxBytes: CHUNKS_BYTES });
  for (const { key, value } of entries) {
    const { records: chunkRecords, timestampMs } = decodeChunk(value);
    const chunkSeq = parseChunkKey(key)?.seq ?? 0;
    for (let seq = Math.min(before, chunkSeq + chunkRecords.length) - 1; seq >= chunkSeq; seq -= 1) {
      if (seq < first || result.length === limit) return result;
      result.push({ ...(chunkRecords[seq - chunkSeq] as StreamRecordBytes), seq, timestampMs });
    }
  }
  return result;
}

function positionIn(entry: KeyValue | null) {
  if (entry === null || entry.value.length > POSITION.bytesMax) return null;
  const text = byteString(entry.value);
  try {
    return POSITION.start.test(text) ? parsePosition({ ...entry, text: () => text }) : null;
  } catch {
    return null;
  }
}

/**
 * Returns the position in this key that has a stream's id, or null. A position that was rewound by
 * hand is a bare number without that id, so the key's earlier versions are read.
 */
function positionWithStream({ store }: View, latest: KeyValue): Position | null {
  let entry: KeyValue | null = latest;
  for (let rewinds = 0; entry !== null; rewinds += 1) {
    const position = positionIn(entry);
    if (position === null) return null;
    if (position.stream !== null) return position;
    const revision: number = entry.modRevision - 1;
    if (rewinds === REWINDS_MAX || entry.version === 1 || revision < store.compactionFloor) break;
    entry = store.get(entry.key, { revision });
  }
  return null;
}

/**
 * Returns a test of whether a position is for the stream of this name. A stream that is made anew gets another id, so a
 * deleted stream's position counts if the history has its last record under this name.
 */
function testOfPositions({ machine, store }: View, name: Uint8Array) {
  const currentId = machine.streams.info(name)?.id ?? 0;
  const all = { prefix: Buffer.alloc(0), after: null, limit: Infinity };
  let liveIds: Set<number | null> | undefined;
  return async ({ kv: { modRevision: revision }, next, stream, timestampMs }: Position): Promise<boolean> => {
    if (stream === currentId) return true;
    if ((stream ?? 0) > currentId || revision < store.compactionFloor) return false;
    liveIds ??= new Set(machine.streams.list(all).streams.map(({ id }) => id));
    if (liveIds.has(stream)) return false;
    const range = { start: chunkRange(name).start, end: chunkKey(name, next) };
    const [chunk] = (await store.range({ range, revision, order: "descending", limit: 1 })).entries;
    return chunk !== undefined && decodeChunk(chunk.value).timestampMs === timestampMs;
  };
}

export const STREAM_CALLS = { streams, records, record, findConsumers, lag };
