import type { ExpiryListReply, KeyRange } from "@raftkv/protocol";
import type { Call } from "../calls/call.js";
import { expiryListCall, pastExpiryCall } from "../calls/stream-calls.js";
import { REQUEST_OPTIONS } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";

/** A key that was written with `ttlSeconds`. */
export interface ExpiringKey {
  /** The key, as bytes. */
  readonly key: Uint8Array;
  /** The time until the key expires, or 0 if its deletion is already due. */
  readonly remainingMs: number;
}

type Submit = (call: Call, options: RequestOptions) => Promise<unknown>;

/** The key of the client's method that sends a call. A symbol keeps that method out of the public API. */
export const SUBMIT = Symbol("submit");

/**
 * Lists the keys of a range that had a TTL at `revision`, in key order, with the time that is left now. The client
 * must have no namespace. Fails like `range`, or with NOT_UPGRADED.
 */
export async function* expiringKeysAt(
  client: { readonly [SUBMIT]: Submit },
  { start, end }: KeyRange,
  { revision, ...options }: RequestOptions & { readonly revision: number },
): AsyncGenerator<ExpiringKey, void, undefined> {
  for (let from: Uint8Array | null = start; from !== null;) {
    const call = pastExpiryCall({ start: from, end }, revision);
    const { keys, next } = (await client[SUBMIT](call, options)) as ExpiryListReply;
    for (const { key, remainingMs } of keys) yield { key: new Uint8Array(key), remainingMs };
    from = next === null || (end !== null && Buffer.compare(next, end) >= 0) ? null : new Uint8Array(next);
  }
}

export async function* listExpiringKeys(
  submit: Submit,
  options: RequestOptions,
): AsyncGenerator<ExpiringKey, void, undefined> {
  REQUEST_OPTIONS.check("expiringKeys", options);
  let after: Uint8Array | null = null;
  do {
    const page = (await submit(expiryListCall(after), options)) as ExpiryListReply;
    for (const { key, remainingMs } of page.keys) yield { key: new Uint8Array(key), remainingMs };
    after = page.next;
  } while (after !== null);
}
