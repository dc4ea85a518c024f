import { DEFAULT_LIMITS } from "@raftkv/protocol";
import type { Limits } from "@raftkv/protocol";
import type { Bytes } from "../bytes.js";
import type { Range } from "../key-range.js";
import type { KeyValue } from "../key-value.js";
import type { OperationResult, PutFields } from "../operations.js";
import type { GetOptions, RequestOptions } from "../options/options.js";
import type { RecipeClient } from "../recipes/recipe-client.js";
import type { StmContext } from "../recipes/stm.js";
import type { StreamContext } from "../stream/stream-context.js";
import type { Stream } from "../stream/stream.js";
import { ClusterClock } from "./clock.js";
import { Layout } from "./layout.js";

/** The public `Client` methods on which queues are built. */
export interface QueueClient extends RecipeClient {
  put(key: string, value: Bytes, options?: PutFields & RequestOptions): Promise<unknown>;
  count(keys: Range, options?: GetOptions): Promise<number>;
  stream(name: string): Stream<string>;
}

/** The things that the parts of one queue share. */
export interface QueueContext {
  readonly name: string;
  readonly client: QueueClient;
  readonly layout: Layout;
  readonly clock: ClusterClock;
  readonly stm: StmContext;
  readonly limits: () => Limits;
}

const CLOCKS_MAX = 1_000;
/** The clocks of each client, so that a program may call `client.queue` for every job without reading the time anew. */
const clocksByClient = new WeakMap<AbortSignal, Map<string, ClusterClock>>();

export function queueContext(
  client: QueueClient,
  { limits, stm }: StreamContext,
  name: string,
): QueueContext {
  const layout = new Layout(name);
  const clocks = clocksByClient.get(stm.closed) ?? new Map<string, ClusterClock>();
  clocksByClient.set(stm.closed, clocks);
  if (clocks.size > CLOCKS_MAX) clocks.clear();
  const clock = clocks.get(stm.prefix + layout.time) ?? new ClusterClock(client.stream(layout.time));
  clocks.set(stm.prefix + layout.time, clock);
  return { name, client, layout, clock, stm, limits: () => limits() ?? DEFAULT_LIMITS };
}

/** Returns the key that a `get` in a transaction has found. */
export function found(result: OperationResult | undefined): KeyValue | null {
  return result?.kind === "get" ? result.kv : null;
}
