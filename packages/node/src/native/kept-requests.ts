import { Op, isReadOnly, ownBytes } from "@raftkv/protocol";
import type { ClientRequest } from "@raftkv/protocol";
import type { RequestRefusal } from "../base/refusals.js";
import { overloaded } from "../base/refusals.js";
import type { KeptAccount } from "../scheduling/kept-bytes.js";

/** Returns true for the common writes. Their memory counts against the write budget, not `KeptRequests` (C2). */
export function isBulkWrite(request: ClientRequest): boolean {
  const { op } = request;
  if (op === Op.txn) return !isReadOnly(request);
  return op === Op.put || op === Op.append || op === Op.delete || op === Op.increment;
}

/**
 * Copies a request's buffers, so that a slow request does not keep its whole frame in memory. The copies are charged to
 * the client's memory account until the request is answered (C7).
 */
export class KeptRequests {
  readonly #account: KeptAccount;
  /** The sizes of the kept requests, by request id. Each id has a list, because a client may reuse an id. */
  readonly #byId = new Map<number, number[]>();

  constructor(account: KeptAccount) {
    this.#account = account;
  }

  /** Returns a refusal if there is no capacity. Otherwise the caller must call `answered` once the request is answered. */
  keep(request: ClientRequest): RequestRefusal | null {
    const bytes = detach(request);
    if (isBulkWrite(request)) return null;
    const why = this.#account.whyNoRoom(bytes);
    if (why !== null) return overloaded(why);
    this.#account.take(bytes);
    const sizes = this.#byId.get(request.requestId);
    // If several requests share an id, a reply does not show which of them has ended. `answered` releases the last size
    // in the list, so the smallest goes there: a small request's reply must not release a large request's bytes.
    if (sizes === undefined) this.#byId.set(request.requestId, [bytes]);
    else if (bytes < (sizes.at(-1) ?? 0)) sizes.push(bytes);
    else sizes.unshift(bytes);
    return null;
  }

  answered(requestId: number): void {
    const sizes = this.#byId.size === 0 ? undefined : this.#byId.get(requestId);
    if (sizes === undefined) return;
    this.#account.give(sizes.pop() ?? 0);
    if (sizes.length === 0) this.#byId.delete(requestId);
  }

  close(): void {
    for (const sizes of this.#byId.values()) for (const bytes of sizes) this.#account.give(bytes);
    this.#byId.clear();
  }
}

/** Replaces every buffer view in a decoded request with a copy. Returns the total size of the copies. */
export function detach(part: object): number {
  const fields = part as Record<string, unknown>;
  let bytes = 0;
  for (const name of Object.keys(fields)) {
    const value = fields[name];
    if (Buffer.isBuffer(value)) {
      fields[name] = ownBytes(value, true);
      bytes += value.length;
    } else if (typeof value === "object" && value !== null && !ArrayBuffer.isView(value))
      bytes += detach(value);
  }
  return bytes;
}
