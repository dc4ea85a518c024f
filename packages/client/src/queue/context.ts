import { DEFAULT_LIMITS } from "@raftkv/protocol";
import type { Limits } from "@raftkv/protocol";
import type { Bytes } from "../base/bytes.js";
import type { RangeOptions, RangeResult } from "../kv/range-query.js";
import type { Range } from "../model/key-range.js";
import type { KeyValue } from "../model/key-value.js";
import type { OperationResult, PutFields } from "../model/operations.js";
import { decodeJson } from "../model/schema.js";
import type { GetOptions, RequestOptions } from "../options/options.js";
import type { RecipeClient } from "../recipes/recipe-client.js";
import type { StmContext } from "../recipes/stm.js";
import type { StreamContext } from "../reading/stream-context.js";
import type { Stream } from "../stream/stream.js";
import { Calendar } from "./schedules/calendar.js";
import { ClusterClock } from "./clock.js";
import { Layout, endOf } from "./layout.js";
import type { Isolation } from "./worker/isolation.js";

interface History {
  history(
    key: string,
    options: RequestOptions & { toRevision: number; limit: number },
  ): Promise<{ readonly entries: readonly { readonly time: Date | null }[] }>;
}

/** The public `Client` methods on which queues are built. */
export interface QueueClient extends RecipeClient, History {
  put(key: string, value: Bytes, options?: PutFields & RequestOptions): Promise<unknown>;
  count(keys: Range, options?: GetOptions): Promise<number>;
  stream(name: string): Stream<string>;
}

/** The read access that inspecting a queue needs. The console implements it on a node's store. */
export interface QueueReader {
  readonly client: {
    get(key: string, options: GetOptions): Promise<KeyValue<string> | null>;
    getRange(keys: Bounds, options: RangeOptions): Promise<RangeResult<string>>;
    count(keys: Bounds, options: GetOptions): Promise<number>;
  } & History;
  readonly layout: Layout;
  readonly stm: Pick<StmContext, "prefix">;
}

/** The keys in [start, end). */
export interface Bounds {
  readonly start: string;
  readonly end: string;
}

/** The state and services that all parts of one queue share. */
export interface QueueContext extends QueueReader {
  readonly name: string;
  readonly client: QueueClient;
  readonly calendar: Calendar;
  readonly clock: ClusterClock;
  /**
   * This client's running workers on the queue, each represented by its `Isolation`. They share a process, so a job
   * that crashes one of them crashes all, and they must agree before such a job runs alone.
   */
  readonly epochs: Set<Isolation>;
  readonly stm: StmContext;
  readonly limits: () => Limits;
  /** What the handle of an ordered queue gives to each key. */
  readonly retries?: { attempts: number; backoffMs: number };
}

/** A client forgets its queues' shared state beyond this many, because a program may use any number of names. */
const QUEUES_MAX = 1_000;
/**
 * A client's handles of one queue share their clock and workers, so a program may call `client.queue` for every job
 * without reading the cluster's time anew. Both maps identify a client by `stm.closed`, which its namespaces share.
 */
const sharedByClient = new WeakMap<AbortSignal, Map<string, Pick<QueueContext, "clock" | "epochs">>>();
const calendars = new WeakMap<AbortSignal, Calendar>();

export function queueContext(
  client: QueueClient,
  { limits, stm }: StreamContext,
  name: string,
): QueueContext {
  const layout = new Layout(name);
  const queues = sharedByClient.get(stm.closed) ?? new Map<string, Pick<QueueContext, "clock" | "epochs">>();
  sharedByClient.set(stm.closed, queues);
  if (queues.size > QUEUES_MAX) queues.clear();
  const key = stm.prefix + layout.time;
  const shared = queues.get(key) ?? {
    clock: new ClusterClock(client.stream(layout.time)),
    epochs: new Set(),
  };
  queues.set(key, shared);
  const calendar = calendars.get(stm.closed) ?? new Calendar();
  calendars.set(stm.closed, calendar);
  return { name, calendar, client, layout, ...shared, stm, limits: () => limits() ?? DEFAULT_LIMITS };
}

/** Returns the key that a `get` in a transaction has found. */
export function found(result: OperationResult | undefined): KeyValue | null {
  return result?.kind === "get" ? result.kv : null;
}

/** Returns undefined for bytes that are not JSON. */
export function parsed(json: Uint8Array | undefined): unknown {
  try {
    return json === undefined ? undefined : decodeJson(json, null);
  } catch {
    return undefined;
  }
}

export function prefixed(prefix: string): Bounds {
  return { start: prefix, end: endOf(prefix) };
}

/** Reads each page at the latest revision, so that a slow caller never meets a compaction. */
export async function* pages(client: QueueReader["client"], range: Bounds, options: RangeOptions) {
  for (let { start } = range; ;) {
    const page = await client.getRange({ start, end: range.end }, options);
    const last = page.entries.at(-1);
    if (last === undefined) return;
    yield page;
    if (!page.more) return;
    start = `${last.key}\0`;
  }
}
