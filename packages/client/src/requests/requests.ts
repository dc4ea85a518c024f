import type { Call } from "../calls/call.js";
import type { Chain } from "./chain.js";

/** The receiver of calls: the dispatcher itself, or a namespace that wraps it. */
export interface Requests {
  check(call: Call): void;
  submit(call: Call, timeoutMs: number, signal: AbortSignal | null, chain?: Chain | null): Promise<unknown>;
}
