import { Namespace } from "@raftkv/protocol";
import type { CatalogChangeReply, CatalogReply, CompactReply, LeaseInfo } from "@raftkv/protocol";
import type { RouteChange } from "@raftkv/protocol";
import { Appender } from "./appender.js";
import type { AppenderOptions } from "./appender.js";
import { Auth } from "./auth/auth.js";
import { toBytes } from "./bytes.js";
import type { Bytes, KindOf } from "./bytes.js";
import type { Call } from "./calls/call.js";
import { deleteCall, getCall, incrementCall, putCall } from "./calls/checked-calls.js";
import {
  catalogCall,
  catalogChangeCall,
  compactCall,
  leaseListCall,
  leaseRevokeCall,
  leaseTimeToLiveCall,
  revisionRaiseCall,
} from "./calls/rare-calls.js";
import { txnCall } from "./calls/txn-call.js";
import { APPENDER_OPTIONS, ATTACH_OPTIONS, LEASE_OPTIONS } from "./options/client-options.js";
import type { IncrementOptions, PutOptions } from "./options/client-options.js";
import type { Channel } from "./transport/channel.js";
import { Election } from "./recipes/election.js";
import type { ElectionOptions } from "./recipes/election.js";
import { listExpiringKeys } from "./expiring-keys.js";
import type { ExpiringKey } from "./expiring-keys.js";
import type { Range } from "./key-range.js";
import { keyFromReply } from "./key-value.js";
import type { KeyValue } from "./key-value.js";
import { LeaderLeases } from "./leader-leases.js";
import type { AttachOptions, Lease, LeaseOptions } from "./lease.js";
import { acquire, withLock } from "./recipes/lock.js";
import type { Lock, LockOptions, TryLockOptions } from "./recipes/lock.js";
import { NO_OPTIONS } from "./options/option-names.js";
import {
  HOLDER_OPTIONS,
  REQUEST_OPTIONS,
  toCount,
  toMilliseconds,
  toRoutes,
  toSignal,
} from "./options/options.js";
import type { DeleteOptions, GetOptions, RequestOptions, Settings } from "./options/options.js";
import { Members } from "./members.js";
import { NamespacedRequests } from "./requests/namespaced-requests.js";
import { RangeReader } from "./range-query.js";
import type { RangeOptions, RangeResult } from "./range-query.js";
import type { Requests } from "./requests/requests.js";
import type { Catalog, DeleteResult, IncrementResult, LeaseStatus, PutResult } from "./results.js";
import { KeyTurns } from "./recipes/key-turns.js";
import { transact } from "./recipes/stm.js";
import type { StmBody } from "./recipes/stm-attempt.js";
import { streamContext } from "./stream/stream-context.js";
import type { StreamContext } from "./stream/stream-context.js";
import { listStreams } from "./stream/stream-info.js";
import type { StreamInfo } from "./stream/stream-info.js";
import type { StreamListOptions } from "./stream/stream-options.js";
import { Stream } from "./stream/stream.js";
import { Txn } from "./txn.js";
import { openWatch } from "./watch/open-watch.js";
import type { Watch, WatchOptions } from "./watch/watch.js";

/** A client and its namespaces have these in common, beside the channel. */
interface Family {
  readonly turns: KeyTurns;
  readonly closing: AbortController;
}

/**
 * A cluster, as an application sees it. Safe to share: requests of all callers go over one connection, and those of
 * one turn of the event loop in one message. Requests that are under way at the same time may be carried out in any
 * order; to order them, await the first before the second, or use an appender.
 *
 * Every method rejects with a RaftKvError, told apart by its `code`. All codes but OUTCOME_UNKNOWN promise that
 * nothing was done. Uint8Arrays that were passed in must not change before the promise settles.
 */
export class Client {
  readonly #channel: Channel;
  readonly #settings: Settings;
  /** Null for a client that sees all keys. */
  readonly #namespace: Namespace | null;
  readonly #family: Family;
  readonly #requests: Requests;
  readonly #ranges: RangeReader;
  readonly #streams: StreamContext;
  /** The members of the cluster, and who leads it. */
  readonly members: Members;
  /** Whether the leader answers reads by leases. */
  readonly leaderLeases: LeaderLeases;
  /** Users and roles, and whether they are in force. */
  readonly auth: Auth;

  /** Use `connect`, or `namespace`. */
  constructor(channel: Channel, namespace: Namespace | null = null, family?: Family) {
    const { dispatcher, settings } = channel;
    this.#channel = channel;
    this.#settings = settings;
    this.#namespace = namespace;
    this.#family = family ?? { turns: new KeyTurns(), closing: new AbortController() };
    this.#requests = namespace === null ? dispatcher : new NamespacedRequests(dispatcher, namespace);
    this.#ranges = new RangeReader(this.#requests, settings);
    const submit = (call: Call, given: RequestOptions): Promise<unknown> => this.#submit(call, given);
    const { turns, closing } = this.#family;
    const [closed, prefix] = [closing.signal, namespace?.prefix.toString("latin1") ?? ""];
    this.#streams = streamContext(channel, {
      requests: this.#requests,
      namespace,
      closed,
      submit,
      stm: { client: this, turns, prefix, closed, requestTimeoutMs: settings.timeoutMs },
    });
    this.members = new Members(submit);
    this.leaderLeases = new LeaderLeases(submit);
    this.auth = new Auth(submit, namespace);
  }

  /**
   * @throws {RaftKvError} TOO_LARGE, INVALID_ARGUMENT, LEASE_NOT_FOUND; UNAVAILABLE, OVERLOADED, NO_SPACE, TIMEOUT:
   *   nothing was done;
   *   OUTCOME_UNKNOWN: it was sent, and no answer came (C1); CLOSED.
   */
  put<K extends Bytes>(
    key: K,
    value: Bytes,
    options: PutOptions = NO_OPTIONS,
  ): Promise<PutResult<KindOf<K>>> {
    let call: Call;
    try {
      call = putCall(key, value, options);
    } catch (error) {
      return Promise.reject(error);
    }
    return this.#submit(call, options) as Promise<PutResult<KindOf<K>>>;
  }

  /**
   * Null when there is no such key. It is sent again as often as it takes until the deadline.
   * @throws {RaftKvError} TOO_LARGE, INVALID_ARGUMENT, UNAVAILABLE, OVERLOADED, TIMEOUT, CLOSED; with a revision,
   *   COMPACTED and FUTURE_REVISION.
   */
  get<K extends Bytes>(key: K, options: GetOptions = NO_OPTIONS): Promise<KeyValue<KindOf<K>> | null> {
    let call: Call;
    try {
      call = getCall(key, options);
    } catch (error) {
      return Promise.reject(error);
    }
    return this.#submit(call, options) as Promise<KeyValue<KindOf<K>> | null>;
  }

  /** Adds to the number in a key, 0 if it is missing. @throws {RaftKvError} NOT_A_NUMBER, COUNTER_OVERFLOW; as `put`. */
  increment(key: Bytes, by: number | IncrementOptions = 1, ...surplus: []): Promise<IncrementResult> {
    let call: Call;
    try {
      call = incrementCall(key, by, surplus);
    } catch (error) {
      return Promise.reject(error);
    }
    return this.#submit(call, typeof by === "number" ? NO_OPTIONS : by) as Promise<IncrementResult>;
  }

  /** The keys that have a time to live, those first that end first. @throws {RaftKvError} as `get`. */
  expiringKeys(options: RequestOptions = NO_OPTIONS): AsyncGenerator<ExpiringKey, void, undefined> {
    return listExpiringKeys(this.#streams.submit, options);
  }

  /** Deletes a key, or all keys of a range at one revision. @throws {RaftKvError} as `put`. */
  delete<K extends Bytes>(
    keys: K | Range<K>,
    options: DeleteOptions = NO_OPTIONS,
  ): Promise<DeleteResult<KindOf<K>>> {
    let call: Call;
    try {
      call = deleteCall(keys, options);
    } catch (error) {
      return Promise.reject(error);
    }
    return this.#submit(call, options) as Promise<DeleteResult<KindOf<K>>>;
  }

  /**
   * The keys of a range in their order, read page by page as the loop goes on, all as they stood at one revision.
   * `timeoutMs` is that of each page.
   * @throws {RaftKvError} as `get`; COMPACTED when its revision is gone: a node holds on to it for a minute after each page but the first.
   */
  async *range<K extends Bytes>(
    keys: Range<K>,
    options: RangeOptions = NO_OPTIONS,
  ): AsyncGenerator<KeyValue<KindOf<K>>, void, undefined> {
    for await (const { entries } of this.#ranges.pages("range", keys, options)) {
      yield* entries as KeyValue<KindOf<K>>[];
    }
  }

  /** Reads a range a page at a time. Each page has the revision, and says whether more follows. */
  async *rangePages<K extends Bytes>(
    keys: Range<K>,
    options: RangeOptions = NO_OPTIONS,
  ): AsyncGenerator<RangeResult<KindOf<K>>, void, undefined> {
    for await (const { entries, more, revision } of this.#ranges.pages("rangePages", keys, options)) {
      yield { revision, entries: entries as KeyValue<KindOf<K>>[], more };
    }
  }

  /** Reads a whole range at once. Ranges that may be large are better read with `range`. */
  async getRange<K extends Bytes>(
    keys: Range<K>,
    options: RangeOptions = NO_OPTIONS,
  ): Promise<RangeResult<KindOf<K>>> {
    let all: KeyValue[] = [];
    let revision = 0;
    let more = false;
    for await (const page of this.#ranges.pages("getRange", keys, options)) {
      if (all.length === 0) all = page.entries.slice();
      else for (const kv of page.entries) all.push(kv);
      ({ revision, more } = page);
    }
    return { revision, entries: all as KeyValue<KindOf<K>>[], more };
  }

  /** How many keys a range has. @throws {RaftKvError} as `get`. */
  count(keys: Range, options: GetOptions = NO_OPTIONS): Promise<number> {
    return this.#ranges.count(keys, options);
  }

  /** A transaction: `client.txn().if(…).then(…).else(…).commit()`. With `txn<string>()` its keys are typed as strings. */
  txn<K extends Bytes = Bytes>(): Txn<K> {
    return new Txn<K>((transaction, options) => this.#submit(txnCall(transaction), options));
  }

  /**
   * Runs `body`, and commits its writes at one revision if nothing that it has read was changed since. Otherwise the body
   * runs again, so it must be safe to repeat.
   * @returns what the body returns.
   * @throws {RaftKvError} TIMEOUT: others were faster each time; as `put`. Or what the body has thrown: nothing was written.
   */
  async stm<Result>(body: StmBody<Result>, options: RequestOptions = NO_OPTIONS): Promise<Result> {
    REQUEST_OPTIONS.check("stm", options);
    const timeoutMs = toMilliseconds("timeoutMs", options.timeoutMs, this.#settings.timeoutMs);
    const signal = toSignal(options.signal);
    return transact(this.#streams.stm, body, { timeoutMs, requestMsMin: 0, signal });
  }

  /** An ordered, pipelined stream of batches. */
  appender(options: AppenderOptions = NO_OPTIONS): Appender {
    APPENDER_OPTIONS.check("appender", options);
    return new Appender(this.#requests, options);
  }

  /** A durable stream of records. Nothing is sent until it is used. @throws {RaftKvError} INVALID_ARGUMENT. */
  stream<K extends Bytes>(name: K): Stream<KindOf<K>> {
    return new Stream<Bytes>(this.#streams, name) as Stream<KindOf<K>>;
  }

  /** The streams whose names begin with a prefix, by name. @throws {RaftKvError} as `get`. */
  streams<K extends Bytes = string>(
    names: { readonly prefix: K } = { prefix: "" as K },
    options: StreamListOptions = NO_OPTIONS,
  ): AsyncGenerator<StreamInfo<KindOf<K>>, void, undefined> {
    return listStreams(this.#streams, names, options) as AsyncGenerator<
      StreamInfo<KindOf<K>>,
      void,
      undefined
    >;
  }

  /** Changes of a key, or of a range of keys. @throws {RaftKvError} INVALID_ARGUMENT; the rest where it is iterated. */
  watch<K extends Bytes>(keys: K | Range<K>, options: WatchOptions = NO_OPTIONS): Watch<KindOf<K>> {
    return openWatch(this.#channel.watches, this.#namespace, keys, options);
  }

  /** Grants a lease that keeps itself alive. @throws {RaftKvError} as `put`. */
  async lease(options: LeaseOptions): Promise<Lease> {
    LEASE_OPTIONS.check("lease", options);
    return this.#channel.leases.grant(options);
  }

  /** Keeps a lease alive that somebody else was granted. @throws {RaftKvError} LEASE_NOT_FOUND; as `get`. */
  async attachLease(lease: number, options: AttachOptions = NO_OPTIONS): Promise<Lease> {
    ATTACH_OPTIONS.check("attachLease", options, lease);
    return this.#channel.leases.attach(toCount("lease", lease, 0), options);
  }

  /** Ends a lease that somebody holds, and its keys with it. @throws {RaftKvError} LEASE_NOT_FOUND; as `put`. */
  async revokeLease(lease: number, options: RequestOptions = NO_OPTIONS): Promise<DeleteResult> {
    HOLDER_OPTIONS.check("revokeLease", options);
    const call = leaseRevokeCall(toCount("lease", lease, 0));
    return (await this.#submit(call, options)) as DeleteResult;
  }

  /** @throws {RaftKvError} LEASE_NOT_FOUND; as `get`. */
  async leaseStatus(lease: number, options: RequestOptions = NO_OPTIONS): Promise<LeaseStatus> {
    HOLDER_OPTIONS.check("leaseStatus", options);
    const call = leaseTimeToLiveCall(toCount("lease", lease, 0), (key) => keyFromReply(key, false));
    return (await this.#submit(call, options)) as LeaseStatus;
  }

  /** All leases of the cluster. @throws {RaftKvError} as `get`. */
  async leases(options: RequestOptions = NO_OPTIONS): Promise<readonly LeaseInfo[]> {
    HOLDER_OPTIONS.check("leases", options);
    return this.#submit(leaseListCall(), options) as Promise<readonly LeaseInfo[]>;
  }

  /**
   * Waits for a lock, and takes it. Without `timeoutMs` it waits as long as it takes, also while no node serves. With `wait: false` it gives null when
   * somebody has the lock.
   * @throws {RaftKvError} TIMEOUT; with `wait: false` as `put`.
   */
  lock(name: string, options: TryLockOptions): Promise<Lock | null>;
  lock(name: string, options?: LockOptions): Promise<Lock>;
  lock(name: string, options: LockOptions | TryLockOptions = NO_OPTIONS): Promise<Lock | null> {
    return acquire(this, name, options);
  }

  /** Waits for a lock, does `work` while it is held, and releases it, whatever came of that. Gives what `work` gives. */
  withLock<T>(
    name: string,
    work: (lock: Lock) => Promise<T> | T,
    options: LockOptions = NO_OPTIONS,
  ): Promise<T> {
    return withLock(this, name, work, options);
  }

  /** An election, to stand in or to look at. @throws {RaftKvError} INVALID_ARGUMENT. */
  election(name: string, options: ElectionOptions = NO_OPTIONS): Election {
    return new Election(this, name, options, this.#family.closing.signal);
  }

  /**
   * A client for the keys that begin with `prefix`, which names them without it: keys, ranges, transactions, watches, locks and elections are all in there, and none leads
   * out. It goes over the same connections, and closing either closes both. Leases, revisions, the catalog and the members are the cluster's.
   * @throws {RaftKvError} INVALID_ARGUMENT.
   */
  namespace(prefix: Bytes): Client {
    const own = toBytes("key", prefix);
    return new Client(this.#channel, new Namespace(this.#namespace?.key(own) ?? own), this.#family);
  }

  /**
   * Lets the cluster forget what was before `revision`.
   * @throws {RaftKvError} COMPACTED: that was done before; FUTURE_REVISION; as `put`.
   */
  async compact(revision: number, options: RequestOptions = NO_OPTIONS): Promise<{ readonly floor: number }> {
    REQUEST_OPTIONS.check("compact", options);
    const call = compactCall(toCount("revision", revision, 0));
    const { floor } = (await this.#submit(call, options)) as CompactReply;
    return { floor };
  }

  /** Raises the cluster's revision to at least `revision`, and compacts to there. @throws {RaftKvError} NOT_UPGRADED; as `put`. */
  async raiseRevision(revision: number, options: RequestOptions = NO_OPTIONS): Promise<void> {
    REQUEST_OPTIONS.check("raiseRevision", options);
    await this.#submit(revisionRaiseCall(toCount("revision", revision, 1)), options);
  }

  /** @throws {RaftKvError} as `get`. */
  async catalog(options: RequestOptions = NO_OPTIONS): Promise<Catalog> {
    REQUEST_OPTIONS.check("catalog", options);
    return this.#submit(catalogCall(), options) as Promise<CatalogReply>;
  }

  /**
   * Replaces the whole catalog, if it still has the version that is expected.
   * @throws {RaftKvError} CATALOG_VERSION_CONFLICT, UNKNOWN_GROUP; as `put`.
   */
  async changeCatalog(
    expectedVersion: number,
    routes: readonly RouteChange[],
    options: RequestOptions = NO_OPTIONS,
  ): Promise<{ readonly version: number }> {
    REQUEST_OPTIONS.check("changeCatalog", options);
    const call = catalogChangeCall(toCount("expectedVersion", expectedVersion, 0), toRoutes(routes));
    const { version } = (await this.#submit(call, options)) as CatalogChangeReply;
    return { version };
  }

  /**
   * Ends what is under way: writes that were sent with OUTCOME_UNKNOWN, everything else with CLOSED, as will every
   * later call (C4). Resolves when the connections are gone. Calling it again gives the same promise.
   */
  close(): Promise<void> {
    this.#family.closing.abort();
    return this.#channel.close();
  }

  /** This is not `async` and makes no closure, so that a request costs one promise and few objects. */
  #submit(call: Call, options: RequestOptions): Promise<unknown> {
    let timeoutMs: number;
    let signal: AbortSignal | null;
    try {
      timeoutMs = toMilliseconds("timeoutMs", options.timeoutMs, this.#settings.timeoutMs);
      signal = toSignal(options.signal);
    } catch (error) {
      return Promise.reject(error);
    }
    return this.#requests.submit(call, timeoutMs, signal);
  }
}
