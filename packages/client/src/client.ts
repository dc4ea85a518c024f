import { Namespace } from "@raftkv/protocol";
import { invalid } from "./base/invalid.js";
import type {
  CatalogChangeReply,
  CatalogReply,
  ClientLoads,
  CompactReply,
  LeaseInfo,
  RouteChange,
} from "@raftkv/protocol";
import { APPENDER_OPTIONS, Appender } from "./kv/appender.js";
import type { AppenderOptions } from "./kv/appender.js";
import { Auth } from "./admin/auth.js";
import { Quotas } from "./admin/quotas.js";
import { readUsage } from "./admin/usage.js";
import type { Usage, UsageOptions } from "./admin/usage.js";
import { toBytes } from "./base/bytes.js";
import type { Bytes, KindOf } from "./base/bytes.js";
import type { Call } from "./calls/call.js";
import {
  catalogCall,
  catalogChangeCall,
  compactCall,
  leaseRevokeCall,
  leaseTimeToLiveCall,
  revisionRaiseCall,
  usageCall,
} from "./calls/rare-calls.js";
import { listLeases } from "./calls/sharing-calls.js";
import { ATTACH_OPTIONS, LEASE_OPTIONS } from "./model/lease.js";
import { Channel } from "./channel.js";
import { Election } from "./recipes/election.js";
import type { ElectionOptions } from "./recipes/election.js";
import type { Range } from "./model/key-range.js";
import { keyFromReply } from "./model/key-value.js";
import { KeyValueClient, submitCall } from "./kv/key-value-client.js";
import { LeaderLeases } from "./admin/leader-leases.js";
import type { AttachOptions, Lease, LeaseOptions } from "./model/lease.js";
import { acquire, withLock } from "./recipes/lock.js";
import type { Lock, LockOptions, TryLockOptions } from "./recipes/lock.js";
import { Registration } from "./recipes/registration.js";
import type { RegisterOptions, Registrar } from "./recipes/registration.js";
import { NO_OPTIONS } from "./options/option-names.js";
import {
  HOLDER_OPTIONS,
  REQUEST_OPTIONS,
  toCount,
  toMilliseconds,
  toRoutes,
  toSignal,
} from "./options/options.js";
import type { RequestOptions, Settings } from "./options/options.js";
import { Members } from "./admin/members.js";
import { Mirror } from "./mirror/mirror.js";
import type { MirrorOptions } from "./mirror/mirror.js";
import { NamespacedRequests } from "./requests/namespaced-requests.js";
import { history, revert, revisionAt, undelete, undo } from "./history/past.js";
import type { HistoryResult, PastContext, RevertResult } from "./history/past.js";
import type {
  HistoryOptions,
  RevertOptions,
  UndeleteOptions,
  UndoRevisionOptions,
} from "./history/past-options.js";
import type { UndoResult } from "./history/undo.js";
import { listQueues } from "./queue/observation/inspect.js";
import { OrderedQueue } from "./queue/ordered/ordered-queue.js";
import type { OrderedQueueOptions } from "./queue/ordered/ordered-queue.js";
import type { QueueOptions } from "./queue/queue-options.js";
import { Queue } from "./queue/queue.js";
import type { Requests } from "./requests/requests.js";
import type { Catalog, DeleteResult, LeaseStatus } from "./model/results.js";
import { KeyTurns } from "./recipes/key-turns.js";
import { transact } from "./recipes/stm.js";
import type { StmBody } from "./recipes/stm-attempt.js";
import type { StreamContext } from "./reading/stream-context.js";
import { listStreams } from "./reading/stream-info.js";
import type { StreamInfo } from "./reading/stream-info.js";
import type { StreamListOptions } from "./model/stream-options.js";
import { Stream } from "./stream/stream.js";
import { JsonValues } from "./recipes/json-values.js";
import type { JsonOptions } from "./recipes/json-values.js";
import { openWatch } from "./watch/open-watch.js";
import type { Watch, WatchOptions } from "./watch/watch.js";

/** State that a client shares with its namespaces, in addition to the channel. */
interface SharedState {
  /** Lets the `stm` transactions that conflict on a key take turns. */
  readonly turns: KeyTurns;
  readonly closing: AbortController;
  /** The client through which registrations reach a cluster that has replaced this client's. */
  successor?: Client;
}

/**
 * A client for one cluster. It is safe to share: all requests use one connection, and requests made in the same
 * event-loop turn are sent in one message. Concurrent requests may be applied in any order. To order them, await each
 * one or use an appender.
 *
 * Methods reject with a RaftKvError, whose `code` identifies the cause. Every code except OUTCOME_UNKNOWN guarantees
 * that the request had no effect. Do not modify a Uint8Array argument until the promise settles.
 */
export class Client extends KeyValueClient {
  readonly #channel: Channel;
  readonly #settings: Settings;
  readonly #namespace: Namespace | null;
  readonly #shared: SharedState;
  readonly #requests: Requests;
  readonly #submit: (call: Call, options: RequestOptions) => Promise<unknown>;
  /** What streams need of this client. Queues, `stm` and `json` use it too. */
  readonly #streams: StreamContext;
  /** What `history` and the undo methods need. They add the namespace's prefix themselves, so they skip `#requests`. */
  readonly #past: PastContext;
  /** Lists and changes the cluster's members, and transfers leadership. */
  readonly members: Members;
  /** Controls whether the leader uses a lease to serve reads. */
  readonly leaderLeases: LeaderLeases;
  /** Manages users and roles, and turns authentication on and off. */
  readonly auth: Auth;
  /** Limits what a user or a key prefix may take. */
  readonly quotas: Quotas;

  /** Use `connect` or `client.namespace`. */
  constructor(channel: Channel, namespace: Namespace | null = null, shared?: SharedState) {
    const { dispatcher, settings } = channel;
    const requests = namespace === null ? dispatcher : new NamespacedRequests(dispatcher, namespace);
    const prefix = namespace?.prefix.toString("latin1") ?? "";
    super(requests, settings, prefix);
    this.#channel = channel;
    this.#settings = settings;
    this.#namespace = namespace;
    this.#shared = shared ?? { turns: new KeyTurns(), closing: new AbortController() };
    this.#requests = requests;
    const submit = (call: Call, options: RequestOptions): Promise<unknown> =>
      submitCall(requests, settings, call, options);
    this.#submit = submit;
    const { turns, closing } = this.#shared;
    const closed = closing.signal;
    this.#streams = {
      requests,
      watches: channel.watches,
      timeoutMs: settings.timeoutMs,
      limits: () => channel.finder.limits,
      namespace,
      closed,
      submit,
      stm: { client: this, turns, prefix, closed, requestTimeoutMs: settings.timeoutMs },
    };
    this.#past = {
      submit: (call, options) => submitCall(dispatcher, settings, call, options),
      limits: this.#streams.limits,
      namespace,
    };
    this.members = new Members(submit);
    this.leaderLeases = new LeaderLeases(submit);
    this.auth = new Auth(submit, namespace);
    this.quotas = new Quotas(submit, namespace);
  }

  /**
   * Runs `body` and commits its writes atomically, provided that no key it read has changed. If a key has changed,
   * `body` runs again, so it must be safe to repeat. Resolves with the body's result. If `body` throws, nothing is
   * written.
   * @throws {RaftKvError} TIMEOUT if every attempt conflicted with another writer, and the errors of `put`.
   */
  async stm<Result>(body: StmBody<Result>, options: RequestOptions = NO_OPTIONS): Promise<Result> {
    REQUEST_OPTIONS.check("stm", options);
    const timeoutMs = toMilliseconds("timeoutMs", options.timeoutMs, this.#settings.timeoutMs);
    const signal = toSignal(options.signal);
    return transact(this.#streams.stm, body, { timeoutMs, requestMsMin: 0, signal });
  }

  /** Returns a handle to the JSON values under a prefix. Nothing is sent. @throws {RaftKvError} INVALID_ARGUMENT. */
  json<Input = unknown, Output = Input>(
    options: JsonOptions<Input, Output> = NO_OPTIONS,
  ): JsonValues<Input, Output> {
    return new JsonValues(this, this.#streams.stm.prefix, options);
  }

  /** Creates an appender, which pipelines atomic batches of writes and keeps them in order. */
  appender(options: AppenderOptions = NO_OPTIONS): Appender {
    APPENDER_OPTIONS.check("appender", options);
    return new Appender(this.#requests, options);
  }

  /** Returns a handle to a durable stream of records. Nothing is sent. @throws {RaftKvError} INVALID_ARGUMENT. */
  stream<K extends Bytes>(name: K): Stream<KindOf<K>> {
    return new Stream<Bytes>(this.#streams, name) as Stream<KindOf<K>>;
  }

  /** Lists the streams whose names start with a prefix, in name order. Fails like `get`. */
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

  /** Returns a handle to a work queue. Nothing is sent. @throws {RaftKvError} INVALID_ARGUMENT. */
  queue<Input = unknown, Output = Input, Result = unknown>(
    name: string,
    options: QueueOptions<Input, Output> = NO_OPTIONS,
  ): Queue<Input, Output, Result> {
    return new Queue(this, this.#streams, name, options);
  }

  /**
   * Returns a handle to a queue that keeps each key's items in order. `Result` is what its handlers return, and `wait`
   * gives. Nothing is sent. Fails like `queue`.
   */
  orderedQueue<Input = unknown, Output = Input, Result = unknown>(
    name: string,
    options: OrderedQueueOptions<Input, Output> = NO_OPTIONS,
  ): OrderedQueue<Input, Output, Result> {
    return new OrderedQueue(this, this.#streams, name, options);
  }

  /** Lists the names of the work queues. Fails like `get`. */
  queues(options: RequestOptions = NO_OPTIONS): AsyncGenerator<string, void, undefined> {
    return listQueues(this, options);
  }

  /** Watches a key or range. Throws INVALID_ARGUMENT at once; the iterator throws all other errors. */
  watch<K extends Bytes>(keys: K | Range<K>, options: WatchOptions = NO_OPTIONS): Watch<KindOf<K>> {
    return openWatch(this.#channel.watches, this.#namespace, keys, options);
  }

  /** Reads a range into memory and keeps that copy up to date. Fails like `get`, or with TOO_LARGE. */
  mirror<Value = string>(
    keys: Range<string>,
    options: MirrorOptions<Value> = NO_OPTIONS,
  ): Promise<Mirror<Value>> {
    const context = {
      client: this,
      closed: this.#shared.closing.signal,
      timeoutMs: this.#settings.timeoutMs,
    };
    return Mirror.open(context, keys, options);
  }

  /** Grants a lease and keeps it alive in the background. Fails like `put`. */
  async lease(options: LeaseOptions): Promise<Lease> {
    LEASE_OPTIONS.check("lease", options);
    return this.#channel.leases.grant(options);
  }

  /** Starts keeping an existing lease alive. @throws {RaftKvError} LEASE_NOT_FOUND, and the errors of `get`. */
  async attachLease(lease: number, options: AttachOptions = NO_OPTIONS): Promise<Lease> {
    ATTACH_OPTIONS.check("attachLease", options, lease);
    return this.#channel.leases.attach(toCount("lease", lease, 0), options);
  }

  /** Revokes a lease by id and deletes its keys. @throws {RaftKvError} LEASE_NOT_FOUND, and the errors of `put`. */
  async revokeLease(lease: number, options: RequestOptions = NO_OPTIONS): Promise<DeleteResult> {
    HOLDER_OPTIONS.check("revokeLease", options);
    const call = leaseRevokeCall(toCount("lease", lease, 0));
    return (await this.#submit(call, options)) as DeleteResult;
  }

  /** Returns a lease's remaining time and keys. @throws {RaftKvError} LEASE_NOT_FOUND, and the errors of `get`. */
  async leaseStatus(lease: number, options: RequestOptions = NO_OPTIONS): Promise<LeaseStatus> {
    HOLDER_OPTIONS.check("leaseStatus", options);
    const call = leaseTimeToLiveCall(toCount("lease", lease, 0), (key) => keyFromReply(key, false));
    return (await this.#submit(call, options)) as LeaseStatus;
  }

  /** Lists all leases in the cluster, with their owners. Fails like `get`. */
  async leases(options: RequestOptions = NO_OPTIONS): Promise<readonly LeaseInfo[]> {
    HOLDER_OPTIONS.check("leases", options);
    return listLeases(this.#submit, options);
  }

  /**
   * Acquires a lock. Without `timeoutMs` it waits indefinitely, even through a cluster outage. With `wait: false` it
   * returns null if the lock is already held.
   * @throws {RaftKvError} TIMEOUT. With `wait: false`, the errors of `put`.
   */
  lock(name: string, options: TryLockOptions): Promise<Lock | null>;
  lock(name: string, options?: LockOptions): Promise<Lock>;
  lock(name: string, options: LockOptions | TryLockOptions = NO_OPTIONS): Promise<Lock | null> {
    return acquire(this, name, options);
  }

  /** Acquires a lock, runs `work`, and releases the lock even if `work` throws. Returns the result of `work`. */
  withLock<T>(
    name: string,
    work: (lock: Lock) => Promise<T> | T,
    options: LockOptions = NO_OPTIONS,
  ): Promise<T> {
    return withLock(this, name, work, options);
  }

  /** Returns a handle for campaigning in an election or observing it. @throws {RaftKvError} INVALID_ARGUMENT. */
  election(name: string, options: ElectionOptions = NO_OPTIONS): Election {
    return new Election(this, name, options, this.#shared.closing.signal);
  }

  /**
   * Keeps a key present until the registration or the client is closed, and resolves once it is first present or found
   * unhealthy. Without `timeoutMs` it waits indefinitely, even through a cluster outage.
   * @throws {RaftKvError} TIMEOUT, and the errors of `put` that a retry cannot fix.
   */
  register(key: Bytes, value: Bytes, options: RegisterOptions = NO_OPTIONS): Promise<Registration> {
    return Registration.open(this.#registrar(), this.#shared.closing.signal, { key, value }, options);
  }

  /** A restore gives the cluster a new id, which this client refuses for good. A client with `clusterId` stays put. */
  #registrar(): Registrar {
    const successor = (): Registrar | null => {
      const endpoints = this.#channel.finder.otherClusters.successors;
      if (this.#settings.clusterId !== null || endpoints.length === 0) return null;
      const client = (this.#shared.successor ??= new Client(
        new Channel({ ...this.#settings, endpoints }, () => {}),
      ));
      return (this.#namespace === null ? client : client.namespace(this.#namespace.prefix)).#registrar();
    };
    return { client: this, successor };
  }

  /**
   * Returns a client that is confined to the keys under `prefix`. It adds and strips the prefix in keys, ranges,
   * transactions, watches, locks and elections. Leases, revisions, the catalog and the members stay cluster-wide. The
   * two clients share their connections, so closing either closes both.
   * @throws {RaftKvError} INVALID_ARGUMENT.
   */
  namespace(prefix: Bytes, options?: never): Client {
    if (typeof options === "object") throw invalid("namespace() has no options: pass them to each call");
    const prefixBytes = toBytes("key", prefix);
    return new Client(
      this.#channel,
      new Namespace(this.#namespace?.key(prefixBytes) ?? prefixBytes),
      this.#shared,
    );
  }

  /** Tells when and by whom a key or range was changed, newest first. Fails like `get`, or with NOT_UPGRADED. */
  history<K extends Bytes>(
    keys: K | Range<K>,
    options: HistoryOptions = NO_OPTIONS,
  ): Promise<HistoryResult<KindOf<K>>> {
    return history(this.#past, keys, options) as Promise<HistoryResult<KindOf<K>>>;
  }

  /** Returns the revision that the cluster had at a time. Fails like `history`, or with COMPACTED. */
  revisionAt(time: Date, options: RequestOptions = NO_OPTIONS): Promise<number> {
    return revisionAt(this.#past, time, options);
  }

  /**
   * Reverts the changes of one revision, and never a later change. A large undo takes several atomic steps, so it may
   * fail after some keys are back. It can then be repeated.
   * @throws {RaftKvError} UNDO_CONFLICT, COMPACTED, FUTURE_REVISION, NOT_UPGRADED, and the errors of `put`.
   */
  undo(revision: number, options: UndoRevisionOptions = NO_OPTIONS): Promise<UndoResult<Uint8Array>> {
    return undo(this.#past, revision, options) as Promise<UndoResult<Uint8Array>>;
  }

  /** Reverts each key's last deletion by a client. Works and fails like `undo`. To repeat it safely, give `until`. */
  undelete<K extends Bytes>(
    keys: K | Range<K>,
    options: UndeleteOptions = NO_OPTIONS,
  ): Promise<UndoResult<KindOf<K>>> {
    return undelete(this.#past, keys, options) as Promise<UndoResult<KindOf<K>>>;
  }

  /**
   * Returns each key to what it was before the selected changes. It lists the keys that somebody else has changed since,
   * and reverts the others (F17). Fails like `undo`. To repeat it safely, give the same `since` and `until`.
   */
  revert<K extends Bytes>(keys: K | Range<K>, options: RevertOptions): Promise<RevertResult<KindOf<K>>> {
    const result = revert(
      this.#past,
      keys,
      options ?? NO_OPTIONS,
      async (key, at) => (await this.get(key, at))?.value ?? null,
    );
    return result as Promise<RevertResult<KindOf<K>>>;
  }

  /** Discards the history before `revision`. Fails like `put`, or with COMPACTED or FUTURE_REVISION. */
  async compact(revision: number, options: RequestOptions = NO_OPTIONS): Promise<{ readonly floor: number }> {
    REQUEST_OPTIONS.check("compact", options);
    const call = compactCall(toCount("revision", revision, 0));
    const { floor } = (await this.#submit(call, options)) as CompactReply;
    return { floor };
  }

  /** Raises the revision to at least `revision` and compacts up to it. Fails like `put`, or with NOT_UPGRADED. */
  async raiseRevision(revision: number, options: RequestOptions = NO_OPTIONS): Promise<void> {
    REQUEST_OPTIONS.check("raiseRevision", options);
    await this.#submit(revisionRaiseCall(toCount("revision", revision, 1)), options);
  }

  /** Returns the space that the folders under a prefix take. Needs root. Fails like `get`, or with NOT_UPGRADED. */
  usage<K extends Bytes = string>(
    prefix: K = "" as K,
    options: UsageOptions = NO_OPTIONS,
  ): Promise<Usage<KindOf<K>>> {
    return readUsage(this.#submit, prefix, options) as Promise<Usage<KindOf<K>>>;
  }

  /** Returns the requests and bytes that each member has counted for each client. Fails like `usage`. */
  async clients(options: RequestOptions = NO_OPTIONS): Promise<ClientLoads> {
    REQUEST_OPTIONS.check("clients", options);
    return this.#submit(usageCall(null, false), options) as Promise<ClientLoads>;
  }

  /** Returns the catalog, which maps key ranges to Raft groups. Fails like `get`. */
  async catalog(options: RequestOptions = NO_OPTIONS): Promise<Catalog> {
    REQUEST_OPTIONS.check("catalog", options);
    return this.#submit(catalogCall(), options) as Promise<CatalogReply>;
  }

  /**
   * Replaces the whole catalog, provided that its version is still `expectedVersion`.
   * @throws {RaftKvError} CATALOG_VERSION_CONFLICT, UNKNOWN_GROUP, and the errors of `put`.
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
   * Closes the client. Writes that were already sent fail with OUTCOME_UNKNOWN. All other pending and future calls fail
   * with CLOSED (C4). Resolves when the connections are closed. Repeated calls return the same promise.
   */
  close(): Promise<void> {
    this.#shared.closing.abort();
    void this.#shared.successor?.close();
    return this.#channel.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
