import type { DueKey, Rights } from "@raftkv/fsm";
import { Op, expiryListReply, replyBytes, streamInfoReply, streamListReply } from "@raftkv/protocol";
import type { ExpiryListRequest, StreamInfoRequest, StreamListRequest, WireReply } from "@raftkv/protocol";
import { judgeRead, rightsOf } from "../../auth/judge-read.js";
import { NO_LOGIN } from "../../auth/refusals.js";
import { LASTING_LEAVE } from "../../group/pending-reads.js";
import type { ReadLeave, ReadRequest } from "../../group/pending-reads.js";
import type { RequestRefusal } from "../../group/writes/log-proposal.js";
import { NOT_SHOWN, notLeader } from "../../group/writes/refusals.js";
import { isStoreGone } from "../../group/upkeep/store-gone.js";
import { TOO_LATE, TOO_MUCH_UNREAD } from "../reads/deferred-reads.js";
import type { DeferredReads, DeferredReadsOptions } from "../reads/deferred-reads.js";
import type { Requester } from "../requester.js";
import { readRefusal } from "../serving.js";
import type { ServingData } from "../serving.js";
import { expiryOf } from "../time-left.js";

/** Streams or keys in one reply. */
const PAGE_MAX = 1_000;
const PAGE_BYTES_MAX = 1024 * 1024;
const DUE_BYTES = 8;

type StateRead = StreamInfoRequest | StreamListRequest | ExpiryListRequest;

/** Answers questions about streams and about keys that expire, by the rules of other reads (R18, R19). */
export class StateReads {
  readonly #options: DeferredReadsOptions;
  readonly #deferred: DeferredReads;

  constructor(options: DeferredReadsOptions, deferred: DeferredReads) {
    this.#options = options;
    this.#deferred = deferred;
  }

  serve(request: StateRead, requester: Requester): void {
    const serving = this.#options.serving();
    if (serving === null || !serving.group.hasData) this.#unavailable(request, requester);
    else if (request.op === Op.expiryList || request.linearizable)
      serving.group.read(this.#whenGranted(request, requester));
    else {
      serving.group.willRead();
      this.#defer(request, requester, LASTING_LEAVE);
    }
  }

  #whenGranted(request: StateRead, requester: Requester): ReadRequest {
    return {
      expiresAtMs: expiryOf(request.deadlineMs, this.#options),
      granted: (leave) => this.#defer(request, requester, leave),
      refused: (isLate) => {
        if (isLate === true) requester.refused(request.requestId, NOT_SHOWN);
        else this.#unavailable(request, requester);
      },
    };
  }

  #defer(request: StateRead, requester: Requester, leave: ReadLeave): void {
    if (requester.closed) return;
    if (requester.isBehind) requester.refused(request.requestId, TOO_MUCH_UNREAD);
    else
      this.#deferred.add(request, requester, async (data, isWanted) =>
        this.#read(request, data, requester, leave, isWanted),
      );
  }

  async #read(
    request: StateRead,
    data: ServingData,
    requester: Requester,
    leave: ReadLeave,
    isWanted: () => boolean,
  ): Promise<void> {
    const { group } = data;
    // Log time goes on at the leader alone (F5).
    if (request.op === Op.expiryList && !group.leads) {
      requester.refused(request.requestId, notLeader(group.leader));
      return;
    }
    try {
      const { users } = data.machine;
      const rights = rightsOf(requester.login, users);
      const denial = judgeRead(request, requester.login, users);
      const reply =
        rights === null || denial !== null
          ? (denial ?? NO_LOGIN)
          : await replyTo(request, data, { login: requester.login, rights }, isWanted);
      if (!leave.holds()) group.readByMajority(this.#whenGranted(request, requester));
      else if ("code" in reply) requester.refused(request.requestId, reply);
      else requester.answer(reply, replyBytes(reply));
    } catch (error) {
      if (!isStoreGone(error)) throw error;
      this.#unavailable(request, requester);
    }
  }

  #unavailable({ requestId }: StateRead, requester: Requester): void {
    requester.refused(requestId, readRefusal(this.#options.serving(), this.#options.whyNot));
  }
}

async function replyTo(
  request: StateRead,
  data: ServingData,
  { login, rights }: { readonly login: Requester["login"]; readonly rights: Rights },
  isWanted: () => boolean,
): Promise<WireReply | RequestRefusal> {
  const { machine, store } = data;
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
      return expiryPage(request, data, login, isWanted);
  }
}

/** A page is named by its first key's due time and that key. */
async function expiryPage(
  { requestId, after }: ExpiryListRequest,
  { group, machine }: ServingData,
  login: Requester["login"],
  isWanted: () => boolean,
): Promise<WireReply | RequestRefusal> {
  const name = Buffer.from(after ?? new Uint8Array(DUE_BYTES));
  let from: DueKey | undefined = { dueMs: Number(name.readBigUInt64BE()), key: name.subarray(DUE_BYTES) };
  const keys: DueKey[] = [];
  // The name of the next page holds a key, so the search goes on to one that the user may read (A3).
  while (from !== undefined && keys.length <= PAGE_MAX) {
    if (!isWanted()) return TOO_LATE;
    // Each round reads a later state, and is judged by the users of that one (A2).
    const rights = rightsOf(login, machine.users);
    if (rights === null) return NO_LOGIN;
    const found: DueKey[] = (await machine.expiring.between(from, Infinity, PAGE_MAX + 2)).keys;
    from = found.length > PAGE_MAX + 1 ? found.pop() : undefined;
    keys.push(...found.filter(({ key }) => rights.readable.has(key)));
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
  return expiryListReply(requestId, page, next === undefined ? null : pageName(next));
}

function pageName({ dueMs, key }: DueKey): Buffer {
  const name = Buffer.concat([Buffer.alloc(DUE_BYTES), key]);
  name.writeBigUInt64BE(BigInt(dueMs));
  return name;
}
