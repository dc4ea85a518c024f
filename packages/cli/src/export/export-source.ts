// An export reads either a running cluster or a snapshot's store.
import { rangeContains } from "@raftkv/base";
import type { KeyRange } from "@raftkv/base";
import type { Client, KeyValue, StreamInfo } from "@raftkv/client";
import type { Replay } from "@raftkv/node";
import { chunksOf, countOrdinary, overlap, streamsIn } from "./chunks.js";
import { Lifetimes } from "./lifetimes.js";

const PAGE_KEYS = 1000;
const PAGE_BYTES = 4 * 1024 * 1024;

export type SourceKey = Pick<KeyValue<Uint8Array>, "key" | "value" | "lease" | "modRevision">;
export type SourceStream = Pick<
  StreamInfo<Uint8Array>,
  | "name"
  | "first"
  | "next"
  | "keepMs"
  | "keepBytes"
  | "keepRecords"
  | "deleteEmptyMs"
  | "requireFence"
  | "fence"
>;

/** One span at one revision. */
export interface ExportSource {
  readonly revision: number;
  /** The streams whose names are in the span, sorted by name. */
  readonly streams: readonly SourceStream[];
  /** The number of keys in the span, without those streams' chunks. */
  readonly keys: number;
  /** Whether any key may expire, in which case the export needs version 2 of its format. */
  readonly hasLifetimes: boolean;
  /** Returns the key's remaining lifetime, or 0 if it does not expire. */
  remainingMs(kv: SourceKey): number;
  /** Reads the first keys of a part of the span, or of the streams' chunks. */
  page(span: KeyRange): Promise<{ readonly entries: readonly SourceKey[]; readonly more: boolean } | void>;
}

/** @param asked the revision to export, or 0 for the current one. */
export async function clusterSource(
  client: Client,
  span: KeyRange,
  how: { readonly asked: number; readonly timeoutMs: number; readonly warn: (text: string) => void },
): Promise<ExportSource> {
  const { timeoutMs } = how;
  const lifetimes = await Lifetimes.read(client, span, how);
  const { revision } = lifetimes;
  // The streams are listed after the revision is chosen, so that none is missed.
  const streams = await streamsIn(client, span, { timeoutMs });
  return {
    revision,
    streams,
    keys: await countOrdinary(client, span, streams, { revision, timeoutMs }),
    hasLifetimes: !lifetimes.isEmpty,
    remainingMs: (kv) => lifetimes.remainingMs(kv),
    // Only the first page is taken, because a node may end it early to keep its reply small.
    page: async (part) =>
      (await client.rangePages<Uint8Array>(part, { revision, limit: PAGE_KEYS, timeoutMs }).next()).value,
  };
}

/**
 * Exports from `replay`, a temporary store and state machine into which the snapshot has been loaded. Keys get the
 * lifetimes that they had left when the snapshot was taken.
 */
export async function snapshotSource(replay: Replay, span: KeyRange): Promise<ExportSource> {
  const { machine, store } = replay;
  const count = async (range: KeyRange | null): Promise<number> =>
    range === null ? 0 : ((await store.range({ range, countOnly: true })).count ?? 0);
  const streams = machine.streams
    .list({ prefix: Buffer.alloc(0), after: null, limit: Infinity })
    .streams.filter(({ name }) => rangeContains(span, name))
    .map((info) => ({ ...info, fence: Buffer.from(info.fence).toString() || null }));
  let keys = await count(span);
  for (const { name } of streams) keys -= await count(overlap(span, chunksOf(name)));
  const lifetimes = new WeakMap<SourceKey, number>();
  return {
    revision: store.revision,
    streams,
    keys,
    // The index of expiring keys is asked for one key, due at any time, only to learn whether the store has any.
    hasLifetimes:
      (await machine.expiring.between({ key: Buffer.alloc(0), dueMs: 0 }, Infinity, 1)).keys.length > 0,
    remainingMs: (kv) => lifetimes.get(kv) ?? 0,
    async page(range) {
      const { entries, more } = await store.range({ range, limit: PAGE_KEYS, maxBytes: PAGE_BYTES });
      const sourceKeys = entries.map(({ key, lease, modRevision, value }) => {
        // The store keeps a key's expiry in its `lease` field. `remainingMs` is null if the field holds no expiry.
        const remainingMs = replay.remainingMs(lease);
        const kv = { key, value: Buffer.from(value), modRevision, lease: remainingMs === null ? lease : 0 };
        if (remainingMs !== null) lifetimes.set(kv, Math.max(1, remainingMs));
        return kv;
      });
      return { entries: sourceKeys, more };
    },
  };
}
