import type { Limits, Namespace } from "@raftkv/protocol";
import type { Call } from "../calls/call.js";
import type { RequestOptions } from "../options/options.js";
import type { StmContext } from "../recipes/stm.js";
import type { Requests } from "../requests/requests.js";
import type { WatchSet } from "../watch/watch-set.js";

/** The parts of a client or namespace that its streams use. */
export interface StreamContext {
  readonly requests: Requests;
  readonly watches: WatchSet;
  readonly namespace: Namespace | null;
  /** The `timeoutMs` of `connect`. */
  readonly timeoutMs: number;
  readonly closed: AbortSignal;
  /** Returns the cluster's limits, or null before the first handshake. */
  readonly limits: () => Limits | null;
  readonly submit: (call: Call, options: RequestOptions) => Promise<unknown>;
  readonly stm: StmContext;
}
