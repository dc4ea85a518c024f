import type { RangeQuery } from "@raftkv/store";
import { dueTimeOf } from "@raftkv/fsm";
import type { UsersView } from "@raftkv/fsm";
import {
  EVERYTHING,
  Op,
  authQueryReply,
  catalogReply,
  expiryListReply,
  getReply,
  keyTimeToLiveReply,
  leaseListReply,
  leaseTimeToLiveReply,
  rangeReply,
  replyBytes,
  usageReply,
} from "@raftkv/protocol";
import { singleKey } from "@raftkv/base";
import type {
  AuthQueryRequest,
  CatalogRequest,
  ClientLoads,
  ExpiryListRequest,
  GetRequest,
  KeyTimeToLiveRequest,
  LeaseListRequest,
  LeaseTimeToLiveRequest,
  Limits,
  ListPageRequest,
  PastRequest,
  RangeRequest,
  RangeSelection,
  TxnRequest,
  UsageRequest,
  WireReply,
} from "@raftkv/protocol";
import { performance } from "@raftkv/base/timers";
import { authorizeLeaseKeys, authorizeRead, rightsOf } from "../../auth/authorize.js";
import { answerQuery } from "../../auth/queries.js";
import { notLeader, overloaded } from "../../base/refusals.js";
import type { RequestRefusal } from "../../base/refusals.js";
import type { ServingData } from "../../group/serving.js";
import type { ReadSubject } from "../../group/reads/unapplied-entries.js";
import { TOO_LATE } from "../../service/reads/read-path.js";
import type { ReadContext, PathRead, ReadPath } from "../../service/reads/read-path.js";
import { leaseNotFound } from "../../service/refusals.js";
import { expiryOf } from "../../service/time-left.js";
import { resultReply } from "../replies.js";
import type { Requester } from "../requester.js";
import { HeldRevisions } from "./held-revisions.js";
import { listingReply } from "./listings.js";
import type { ListingRequest } from "./listings.js";
import { pastReply } from "./past.js";
import { sharingReply } from "./sharing.js";
import type { SharingOptions } from "./sharing.js";

/** The maximum size of the keys and values in one reply. The client requests further pages for the rest. */
const RANGE_REPLY_BYTES = 1024 * 1024;
const USAGE_SAMPLE_BYTES = 64 * 1024 * 1024;

export type ReadOperation =
  | GetRequest
  | RangeRequest
  /** Only a read-only transaction. */
  | TxnRequest
  | LeaseTimeToLiveRequest
  | KeyTimeToLiveRequest
  | LeaseListRequest
  | CatalogRequest
  | AuthQueryRequest
  | PastRequest
  | UsageRequest
  | ListPageRequest
  | ListingRequest;

type Answer = WireReply | RequestRefusal;

export interface ReadsOptions extends SharingOptions {
  readonly readPath: ReadPath;
  readonly requestTimeoutMs: number;
  readonly clients: () => Promise<ClientLoads>;
}

/**
 * Serves the read requests of the native protocol. `serve` passes each to the node's `ReadPath`, which confirms, queues
 * and authorizes it, and then calls `NativeRead.run` to compute the reply.
 */
export class Reads {
  readonly #options: ReadsOptions;
  readonly #pinnedRevisions = new HeldRevisions<Requester>();

  constructor(options: ReadsOptions) {
    this.#options = options;
  }

  serve(request: ReadOperation, requester: Requester): void {
    const nowMs = performance.now();
    const expiresAtMs = expiryOf(request.deadlineMs, this.#options, nowMs);
    this.#options.readPath.serve(new NativeRead(this, request, requester), requester, nowMs, expiresAtMs);
  }

  tick(nowMs: number, hasSpare: boolean): void {
    this.#pinnedRevisions.tick(nowMs, hasSpare);
  }

  disconnected(requester: Requester): void {
    this.#pinnedRevisions.disconnected(requester);
  }

  answerTo(
    request: Exclude<ReadOperation, GetRequest>,
    requester: Requester,
    data: ServingData,
    context: ReadContext,
  ): Answer | Promise<Answer> {
    const { group, machine } = data;
    const { requestId } = request;
    // Only the leader runs the expiry clock, so only the leader knows the time left on a lease or a key (F5).
    const needsLeader =
      request.op === Op.leaseList ||
      request.op === Op.leaseTimeToLive ||
      request.op === Op.expiryList ||
      request.op === Op.keyTimeToLive;
    if (needsLeader && !group.leads) return notLeader(group.leader);
    // Until a new leader has counted the downtime, it would give each key that much too long a life (F11).
    if ((request.op === Op.expiryList || request.op === Op.keyTimeToLive) && group.isLearningTime)
      return overloaded("the leader has not learned the time yet");
    switch (request.op) {
      case Op.range:
        return this.#range(request, requester, data, context);
      case Op.txn:
        return machine.read(request).then((result) => resultReply(requestId, result));
      case Op.catalog:
        return catalogReply(requestId, machine.catalog.version, machine.catalog.routes);
      case Op.leaseList:
        return leaseListReply(requestId, machine.leases(group.logTimeMs));
      case Op.leaseTimeToLive:
        return this.#leaseTimeToLive(request, requester, data);
      case Op.keyTimeToLive:
        return timeToLiveOf(request, data);
      case Op.expiryList:
        return request.past === undefined
          ? listingReply(request, data, requester.login, context)
          : this.#pastExpiry(requestId, request.past, requester, data, context);
      case Op.history:
      case Op.revisionAt:
      case Op.undoCheck:
        return pastReply(request, data, requester.login, () => context.isWanted()).then((reply) =>
          context.isWanted() ? reply : TOO_LATE,
        );
      case Op.usage:
        return this.#usage(request, data, context);
      case Op.quotaList:
      case Op.leaseOwners:
        return sharingReply(request, machine, requester.login, this.#options);
      case Op.authQuery: {
        const view = answerQuery(request.query, requester.login, machine.users);
        return "code" in view ? view : authQueryReply(requestId, view);
      }
      default:
        return listingReply(request, data, requester.login, context);
    }
  }

  async #range(
    request: RangeRequest,
    requester: Requester,
    { store }: ServingData,
    context: ReadContext,
  ): Promise<Answer> {
    const { requestId, revision } = request;
    const query = { ...queryOf(request, this.#options.limits), isWanted: () => context.isWanted() };
    const page = await (revision === 0
      ? store.rangeList(query)
      : this.#pinnedRevisions.rangeList(requester, store, {
          ...query,
          revision: store.unlessSkipped(revision),
        }));
    // The scan stops early once the read is no longer wanted, so its result may be incomplete.
    return context.isWanted() ? rangeReply(requestId, page.revision, page) : TOO_LATE;
  }

  /**
   * The store indexes only the current expiry times, so those of a past revision are read from the keys. A key stores
   * its expiry time in its `lease` field, from which `dueTimeOf` extracts it.
   */
  async #pastExpiry(
    requestId: number,
    past: NonNullable<ExpiryListRequest["past"]>,
    requester: Requester,
    { group, machine, store }: ServingData,
    context: ReadContext,
  ): Promise<Answer> {
    const { limits } = this.#options;
    const pageQuery = queryOf({ ...EVERYTHING, ...past, keysOnly: true }, limits);
    const query = { ...pageQuery, revision: past.revision, isWanted: () => context.isWanted() };
    const page = await this.#pinnedRevisions.rangeList(requester, store, query);
    if (!context.isWanted()) return TOO_LATE;
    const entries = page.entries.toArray();
    const elapsedMs = group.logTimeMs + machine.calendar.skippedMs;
    const keys = entries.flatMap(({ key, lease }) => {
      const dueMs = dueTimeOf(lease);
      return dueMs === null ? [] : [{ key, remainingMs: Math.max(0, dueMs - elapsedMs) }];
    });
    const lastEntry = page.more ? entries.at(-1) : undefined;
    return expiryListReply(requestId, keys, lastEntry === undefined ? null : singleKey(lastEntry.key).end);
  }

  async #usage(
    { exact, prefix, requestId }: UsageRequest,
    { store }: ServingData,
    context: ReadContext,
  ): Promise<Answer> {
    const sampleBytes = exact ? Infinity : USAGE_SAMPLE_BYTES;
    let report = await (prefix === null
      ? this.#options.clients()
      : store.usage({ prefix, sampleBytes, isWanted: () => context.isWanted() }));
    if (!context.isWanted()) return TOO_LATE;
    // Halve the number of rows until the report fits into a frame. The largest rows come first, and so are kept.
    const { frameBytes } = this.#options.limits;
    for (let rows = 512; rows > 0 && replyBytes(usageReply(requestId, report)) > frameBytes; rows >>= 1) {
      if ("folders" in report) report = { ...report, folders: report.folders.slice(0, rows) };
      else report = { ...report, clients: report.clients.slice(0, rows) };
    }
    return usageReply(requestId, report);
  }

  async #leaseTimeToLive(
    { lease, requestId, withKeys }: LeaseTimeToLiveRequest,
    { login }: Requester,
    { group, machine, store }: ServingData,
  ): Promise<Answer> {
    const status = machine.lease(lease, group.logTimeMs);
    if (status === null) return leaseNotFound(lease);
    if (!withKeys) return leaseTimeToLiveReply(requestId, status, []);
    const rights = rightsOf(login, machine.users);
    const { rangeEntries: limit } = this.#options.limits;
    const { keys, more } = await store.keysOfLease(lease, { maxKeys: limit, maxBytes: RANGE_REPLY_BYTES });
    const denial = authorizeLeaseKeys(keys, rights);
    if (denial !== null) return denial;
    if (!more) return leaseTimeToLiveReply(requestId, status, keys);
    return { code: "TOO_LARGE", message: "more keys are attached to the lease than fit into a reply", limit };
  }
}

/** Adapts one request to `ReadPath`. It answers a get itself, and leaves all other reads to `Reads.answerTo`. */
class NativeRead implements PathRead<Answer> {
  readonly linearizable: boolean;
  readonly isLarge: boolean;
  readonly subject: ReadSubject | null;
  readonly #reads: Reads;
  readonly #request: ReadOperation;
  readonly #requester: Requester;
  /** The size of a get's value. Recording it here is cheaper than measuring the reply. */
  #valueBytes = 0;

  constructor(reads: Reads, request: ReadOperation, requester: Requester) {
    this.linearizable = "linearizable" in request ? request.linearizable : true;
    this.isLarge = isLarge(request);
    this.subject = request.op === Op.get || request.op === Op.range ? request : null;
    this.#reads = reads;
    this.#request = request;
    this.#requester = requester;
  }

  get isAlwaysSmall(): boolean {
    const { op } = this.#request;
    return !this.isLarge && (op === Op.leaseTimeToLive || op === Op.keyTimeToLive || op === Op.catalog);
  }

  denial(users: UsersView): RequestRefusal | null {
    return authorizeRead(this.#request, this.#requester.login, users);
  }

  run(data: ServingData, context: ReadContext): Answer | Promise<Answer> {
    const request = this.#request;
    if (request.op !== Op.get) return this.#reads.answerTo(request, this.#requester, data, context);
    const { store } = data;
    const { key, requestId, revision } = request;
    const entry = store.view(key, revision === 0 ? undefined : store.unlessSkipped(revision));
    this.#valueBytes = entry === null ? 0 : entry.value.length;
    return getReply(requestId, revision === 0 ? store.revision : revision, entry);
  }

  send(answer: Answer): number {
    if ("code" in answer) {
      this.refused(answer);
      return 0;
    }
    const bytes = this.#request.op === Op.get ? this.#valueBytes : replyBytes(answer);
    this.#requester.answer(answer, bytes);
    return bytes;
  }

  refused(refusal: RequestRefusal): void {
    this.#requester.refused(this.#request.requestId, refusal);
  }
}

/** A key's expiry is measured in log time plus `skippedMs`, the time that passed while log time stood still (F11). */
function timeToLiveOf(
  { key, requestId }: KeyTimeToLiveRequest,
  { group, machine, store }: ServingData,
): WireReply {
  const entry = store.get(key);
  if (entry === null || entry.lease === 0) return keyTimeToLiveReply(requestId, entry !== null, null);
  // A key's `lease` field holds either the key's own expiry time or the id of a lease.
  const dueMs = dueTimeOf(entry.lease);
  const remainingMs =
    dueMs === null
      ? (machine.lease(entry.lease, group.logTimeMs)?.remainingMs ?? 0)
      : dueMs - group.logTimeMs - machine.calendar.skippedMs;
  return keyTimeToLiveReply(requestId, true, Math.max(0, remainingMs));
}

/** Large reads share a queue, so that small ones never wait for them (C5). */
function isLarge(request: ReadOperation): boolean {
  if (request.op === Op.leaseTimeToLive) return request.withKeys;
  return (
    request.op !== Op.get &&
    request.op !== Op.catalog &&
    request.op !== Op.leaseList &&
    request.op !== Op.keyTimeToLive
  );
}

/** Builds the store query for one page of a range request. In the request, 0 means that a bound is not set. */
function queryOf(request: RangeSelection & Pick<RangeRequest, "revision">, limits: Limits): RangeQuery {
  const { countOnly, keysOnly, limit, minCreateRevision, minModRevision, order, range } = request;
  const { maxCreateRevision, maxModRevision, revision } = request;
  const pageEntries = limit === 0 ? limits.rangeEntries : Math.min(limit, limits.rangeEntries);
  return {
    range,
    order,
    keysOnly,
    countOnly,
    minModRevision,
    minCreateRevision,
    limit: pageEntries,
    maxBytes: Math.min(RANGE_REPLY_BYTES, limits.frameBytes >> 1),
    ...(revision === 0 ? {} : { revision }),
    ...(maxModRevision === 0 ? {} : { maxModRevision }),
    ...(maxCreateRevision === 0 ? {} : { maxCreateRevision }),
  };
}
