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
  // The cursor reveals the first key of the next page, so that key must also be one that the user may read (A3). The
  // scan therefore continues until it has found `PAGE_MAX + 1` readable keys.
  while (from !== undefined && keys.length <= PAGE_MAX) {
    if (!context.isWanted()) return TOO_LATE;
    // Each iteration reads a newer state, so it looks up the permissions again (A2).
    const rights = rightsOf(login, machine.users);
    if (rights === null) return NO_LOGIN;
    // One further key is read, which is where the next iteration starts.
    const batch: DueKey[] = (await machine.expiring.between(from, Infinity, PAGE_MAX + 2)).keys;
    from = batch.length > PAGE_MAX + 1 ? batch.pop() : undefined;
    keys.push(...batch.filter(({ key }) => rights.readable.has(key)));
  }
  let bytes = 0;
  const end = keys.findIndex(
    ({ key }, at) => at === PAGE_MAX || ((bytes += key.length) > PAGE_BYTES_MAX && at > 0),
  );
  const next = keys[end];
  const elapsedMs = group.logTimeMs + machine.calendar.skippedMs;
  const page = keys
    .slice(0, end === -1 ? keys.length : end)
    .map(({ key, dueMs }) => ({ key, remainingMs: Math.max(0, dueMs - elapsedMs) }));
  return expiryListReply(requestId, page, next === undefined ? null : cursorOf(next));
}

function cursorOf({ dueMs, key }: DueKey): Buffer {
  const cursor = Buffer.concat([Buffer.alloc(DUE_BYTES), key]);
  cursor.writeBigUInt64BE(BigInt(dueMs));
  return cursor;
}
