import type { DueKey } from "@raftkv/fsm";
import { Op, expiryListReply, streamInfoReply, streamListReply } from "@raftkv/protocol";
import type { ExpiryListRequest, StreamInfoRequest, StreamListRequest, WireReply } from "@raftkv/protocol";
import { rightsOf } from "../../auth/authorize.js";
import type { Login } from "../../auth/login.js";
import { NO_LOGIN } from "../../auth/refusals.js";
import type { RequestRefusal } from "../../base/refusals.js";
import type { ServingData } from "../../group/serving.js";
import { TOO_LATE } from "../../service/reads/read-path.js";
import type { ReadContext } from "../../service/reads/read-path.js";

const PAGE_MAX = 1_000;
const PAGE_BYTES_MAX = 1024 * 1024;
/**
 * A scan seeks a page of readable keys and one more. That one becomes the cursor, which reveals it, so it must also be
 * a key that the user may read (A3).
 */
const KEYS_SOUGHT = PAGE_MAX + 1;
const DUE_BYTES = 8;

export type ListingRequest = StreamInfoRequest | StreamListRequest | ExpiryListRequest;

/** Answers a request for one stream's details, a page of the streams, or a page of the keys that have a TTL. */
export async function listingReply(
  request: ListingRequest,
  data: ServingData,
  login: Login | undefined,
  context: ReadContext,
): Promise<WireReply | RequestRefusal> {
  const { machine, store } = data;
  const rights = rightsOf(login, machine.users);
  if (rights === null) return NO_LOGIN;
  switch (request.op) {
    case Op.streamInfo: {
      const sought = await machine.streams.seek(request.name, request.seek);
      return streamInfoReply(request.requestId, sought.revision, sought);
    }
    case Op.streamList: {
      const { prefix, after } = request;
      const limit = request.limit === 0 ? PAGE_MAX : Math.min(request.limit, PAGE_MAX);
      return streamListReply(
        request.requestId,
        store.revision,
        machine.streams.list({
          prefix,
          after,
          limit,
          isShown: (name) => rights.isRoot || rights.toReadStream(name) === null,
        }),
      );
    }
    case Op.expiryList:
      return expiryPage(request, data, login, context);
  }
}

/** Returns one page of expiring keys. A page's cursor is the due time of its first key, followed by that key. */
async function expiryPage(
  { requestId, after }: ExpiryListRequest,
  { group, machine }: ServingData,
  login: Login | undefined,
  context: ReadContext,
): Promise<WireReply | RequestRefusal> {
  const cursor = Buffer.from(after ?? new Uint8Array(DUE_BYTES));
  let from: DueKey | undefined = { dueMs: Number(cursor.readBigUInt64BE()), key: cursor.subarray(DUE_BYTES) };
  const keys: DueKey[] = [];
  while (from !== undefined && keys.length < KEYS_SOUGHT) {
    if (!context.isWanted()) return TOO_LATE;
    // Each iteration reads a newer state, so it looks up the permissions again (A2).
    const rights = rightsOf(login, machine.users);
    if (rights === null) return NO_LOGIN;
    // One further key is read, which is where the next iteration starts. Without one, the scan is at its end.
    const batch: DueKey[] = (await machine.expiring.between(from, Infinity, KEYS_SOUGHT + 1)).keys;
    from = batch.length > KEYS_SOUGHT ? batch.pop() : undefined;
    keys.push(...batch.filter(({ key }) => rights.readable.has(key)));
  }
  const end = pageLength(keys);
  const next = keys[end];
  // A due time is measured in log time plus `skippedMs`, the time that passed while log time stood still (F11).
  const elapsedMs = group.logTimeMs + machine.calendar.skippedMs;
  const page = keys
    .slice(0, end)
    .map(({ key, dueMs }) => ({ key, remainingMs: Math.max(0, dueMs - elapsedMs) }));
  return expiryListReply(requestId, page, next === undefined ? null : cursorOf(next));
}

/** Returns how many of the keys fit into a page. The first always fits. */
function pageLength(keys: readonly DueKey[]): number {
  let length = 0;
  let bytes = 0;
  for (const { key } of keys) {
    bytes += key.length;
    if (length === PAGE_MAX || (length > 0 && bytes > PAGE_BYTES_MAX)) break;
    length += 1;
  }
  return length;
}

function cursorOf({ dueMs, key }: DueKey): Buffer {
  const cursor = Buffer.concat([Buffer.alloc(DUE_BYTES), key]);
  cursor.writeBigUInt64BE(BigInt(dueMs));
  return cursor;
}
