import type { ExpiryListReply } from "@raftkv/protocol";
import type { Call } from "./calls/call.js";
import { expiryListCall } from "./calls/stream-calls.js";
import { REQUEST_OPTIONS } from "./options/options.js";
import type { RequestOptions } from "./options/options.js";

/** A key that was written with `ttlSeconds`. */
export interface ExpiringKey {
  readonly key: Uint8Array;
  /** The time until the key expires, or 0 if its deletion is already due. */
  readonly remainingMs: number;
}

export async function* listExpiringKeys(
  submit: (call: Call, options: RequestOptions) => Promise<unknown>,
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
