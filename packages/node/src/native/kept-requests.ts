import { Op, isReadOnly, ownBytes } from "@raftkv/protocol";
import type { ClientRequest } from "@raftkv/protocol";
import type { RequestRefusal } from "../base/refusals.js";
import { overloaded } from "../base/refusals.js";
import type { KeptAccount } from "../pace/kept-bytes.js";

/** Tells the writes that come in bulk. Their permits count them (C2), and they are copied if they have to wait for one. */
export function isBulkWrite(request: ClientRequest): boolean {
  const { op } = request;
  if (op === Op.txn) return !isReadOnly(request);
  return op === Op.put || op === Op.append || op === Op.delete || op === Op.increment;
}

/** Parts one client's requests from the large frames that they came in, and counts them until they are answered (C7). */
export class KeptRequests {
  readonly #account: KeptAccount;
  /** A client may give several requests one number. */
  readonly #byId = new Map<number, number[]>();

  constructor(account: KeptAccount) {
    this.#account = account;
  }

  /** Null: the request is kept, and `answered` must follow. */
  keep(request: ClientRequest): RequestRefusal | null {
    const bytes = detach(request);
    if (isBulkWrite(request)) return null;
    const why = this.#account.whyNoRoom(bytes);
    if (why !== null) return overloaded(why);
    this.#account.take(bytes);
    const sizes = this.#byId.get(request.requestId);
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

/** Replaces every view in a decoded request by a copy, whatever its operation. Returns the sum of their lengths. */
function detach(part: object): number {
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
