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
 * A client for one cluster, from {@link connect}. Share it within your process: requests use the same connections, and
 * those made in one event-loop turn are sent in one message. Concurrent requests may be applied in any order. To order
 * them, await each one or use an appender.
 *
 * Methods reject with a {@link RaftKvError}, whose `code` identifies the cause. Every code except OUTCOME_UNKNOWN and
 * LOCK_LOST guarantees that the request had no effect. Do not modify a Uint8Array argument until the promise settles.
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

  /** @internal Use `connect` or `client.namespace`. */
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
   * Reads, computes and writes atomically. It runs `body` and commits its writes, provided that no key it read has
   * changed. Otherwise `body` runs again, so it must be safe to repeat. Resolves with the body's result. If `body`
   * throws, nothing is written.
   *
   * The body must await everything that it starts. If a read fails, nothing is written, even if you catch the error.
   * @throws {RaftKvError} TIMEOUT if every attempt conflicted with another writer, and the errors of `put`.
   * @example
   * ```ts
   * await client.put("stock/apples", "3");
   * const left = await client.stm(async (tx) => {
   *   const stock = Number((await tx.get("stock/apples"))?.text() ?? 0);
   *   if (stock === 0) throw new Error("sold out");
   *   tx.put("stock/apples", String(stock - 1));
   *   return stock - 1;
   * });
   * ```
   */
  async stm<Result>(body: StmBody<Result>, options: RequestOptions = NO_OPTIONS): Promise<Result> {
    REQUEST_OPTIONS.check("stm", options);
    const timeoutMs = toMilliseconds("timeoutMs", options.timeoutMs, this.#settings.timeoutMs);
    const signal = toSignal(options.signal);
    return transact(this.#streams.stm, body, { timeoutMs, requestMsMin: 0, signal });
  }

  /**
   * Returns a handle to the JSON values under a prefix. Nothing is sent.
   * @throws {RaftKvError} INVALID_ARGUMENT.
   * @example
   * ```ts
   * import { z } from "zod";
   *
   * const users = client.json({ prefix: "users/", schema: z.object({ visits: z.number() }) });
   * await users.update("ada", (user) => ({ visits: (user?.visits ?? 0) + 1 }));
   * console.log((await users.get("ada"))?.visits);
   * ```
   */
  json<Input = unknown, Output = Input>(
    options: JsonOptions<Input, Output> = NO_OPTIONS,
  ): JsonValues<Input, Output> {
    return new JsonValues(this, this.#streams.stm.prefix, options);
  }

  /**
   * Creates an appender, which pipelines atomic batches of writes and keeps them in order. Use it to write much data
   * quickly.
   * @example
   * ```ts
   * import { put } from "raftkv";
   *
   * const appender = client.appender({ pipelineSize: 8 });
   * for (let row = 0; row < 1000; row += 1) {
   *   // With a callback, this waits only for room in the pipeline.
   *   await appender.append([put(`rows/${row}`, "x")], (_result, error) => error && console.error(error));
   * }
   * await appender.flush(); // rejects if a batch has failed
   * await appender.close();
   * ```
   */
  appender(options: AppenderOptions = NO_OPTIONS): Appender {
    APPENDER_OPTIONS.check("appender", options);
    return new Appender(this.#requests, options);
  }

  /**
   * Returns a handle to a durable stream of records. Nothing is sent. The name has 1 to 1,024 bytes, and no zero byte.
   * @throws {RaftKvError} INVALID_ARGUMENT.
   * @example
   * ```ts
   * const events = client.stream("events");
   * await events.append([{ body: "paid", headers: { order: "7" } }]);
   * for await (const record of events.read()) console.log(record.seq, record.text());
   * ```
   */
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

  /**
   * Returns a handle to a durable work queue. Nothing is sent. The name has 1 to 256 bytes, and no slash or control
   * character.
   *
   * `Input` is the type of the data that you add, which is stored as JSON. `Output` is what handlers get, and differs
   * only if a schema transforms the data. `Result` is what handlers return, and `wait` gives.
   * @throws {RaftKvError} INVALID_ARGUMENT.
   * @example
   * ```ts
   * const mails = client.queue<{ to: string }>("mails");
   * const worker = mails.work(async (job) => console.log("sending to", job.data.to));
   *
   * const { id } = await mails.add({ to: "ada@example.org" }, { keepMs: 60_000 }); // wait() needs keepMs
   * console.log((await mails.wait(id))?.state); // "done"
   * await worker.close();
   * ```
   */
  queue<Input = unknown, Output = Input, Result = unknown>(
    name: string,
    options: QueueOptions<Input, Output> = NO_OPTIONS,
  ): Queue<Input, Output, Result> {
    return new Queue(this, this.#streams, name, options);
  }

  /**
   * Returns a handle to a queue that runs the items of each key one at a time and in order, and different keys in
   * parallel. Nothing is sent. The name and the type parameters are as for {@link Client.queue}.
   * @throws {RaftKvError} INVALID_ARGUMENT.
   * @example
   * ```ts
   * const hooks = client.orderedQueue<{ event: string }>("hooks");
   * const worker = hooks.work(async (item) => console.log(item.key, item.data.event), { concurrency: 8 });
   *
   * await hooks.add("tenant-7", { event: "created" });
   * const { id } = await hooks.add("tenant-7", { event: "paid" }, { keepMs: 60_000 }); // wait() needs keepMs
   * await hooks.wait(id); // "created" has run before "paid"
   * await worker.close();
   * ```
   */
  orderedQueue<Input = unknown, Output = Input, Result = unknown>(
    name: string,
    options: OrderedQueueOptions<Input, Output> = NO_OPTIONS,
  ): OrderedQueue<Input, Output, Result> {
    return new OrderedQueue(this, this.#streams, name, options);
  }

  /**
   * Lists the names of the queues that have jobs, workers or a time stream. It needs permission to read all of
   * `queues/`. Fails like `get`.
   */
  queues(options: RequestOptions = NO_OPTIONS): AsyncGenerator<string, void, undefined> {
    return listQueues(this, options);
  }

  /**
   * Watches a key or range for changes. It returns at once, so await `started` before a write that the watch must see,
   * or pass `fromRevision`. The loop runs until you leave it, or close the watch or the client.
   * @throws {RaftKvError} INVALID_ARGUMENT. The loop throws all other errors.
   * @example
   * ```ts
   * const watch = client.watch({ prefix: "config/" });
   * await watch.started;
   * await client.put("config/mode", "dark");
   *
   * for await (const event of watch) {
   *   console.log(event.key, event.kind === "put" ? event.kv.text() : "deleted");
   *   break; // closes the watch
   * }
   * ```
   */
  watch<K extends Bytes>(keys: K | Range<K>, options: WatchOptions = NO_OPTIONS): Watch<KindOf<K>> {
    return openWatch(this.#channel.watches, this.#namespace, keys, options);
  }

  /**
   * Reads a range into memory and keeps that copy up to date. Fails like `get`, or with TOO_LARGE. Use it for settings,
   * and to find the instances that {@link Client.register} announces.
   * @example
   * ```ts
   * const config = await client.mirror({ prefix: "config/" }, { onChange: (changes) => console.log(changes) });
   * console.log(config.get("config/mode") ?? "light"); // synchronous, and takes the whole key
   * config.close();
   * ```
   */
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

  /**
   * Grants a lease and keeps it alive in the background. The keys that are attached to it are deleted when you revoke
   * it, or `ttlSeconds` after its last renewal. Fails like `put`.
   * @example
   * ```ts
   * const lease = await client.lease({ ttlSeconds: 10, onLost: (reason) => console.error(reason) });
   * await client.put("online/ada", "yes", { lease });
   * await lease.revoke(); // deletes online/ada
   * ```
   */
  async lease(options: LeaseOptions): Promise<Lease> {
    LEASE_OPTIONS.check("lease", options);
    return this.#channel.leases.grant(options);
  }

  /**
   * Starts renewing a lease that was granted elsewhere, by its id.
   * @throws {RaftKvError} LEASE_NOT_FOUND, and the errors of `get`.
   */
  async attachLease(lease: number, options: AttachOptions = NO_OPTIONS): Promise<Lease> {
    ATTACH_OPTIONS.check("attachLease", options, lease);
    return this.#channel.leases.attach(toCount("lease", lease, 0), options);
  }

  /**
   * Revokes a lease by its id, even another client's, and deletes its keys.
   * @throws {RaftKvError} LEASE_NOT_FOUND, and the errors of `put`.
   */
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
   * Tries to acquire a lock without waiting, and returns null if it is held.
   * @throws {RaftKvError} the errors of `put`.
   * @example
   * ```ts
   * const lock = await client.lock("report", { wait: false });
   * if (lock === null) console.log("somebody else is at it");
   * else await lock.release();
   * ```
   */
  lock(name: string, options: TryLockOptions): Promise<Lock | null>;
  /**
   * Acquires a lock, which you must release. {@link Client.withLock} does both. Waiters get the lock in the order in
   * which they asked. Without `timeoutMs` it waits indefinitely, even through a cluster outage.
   *
   * Locks are not re-entrant: a holder that asks again waits for itself. After 20 seconds of waiting, the client emits
   * the process warning `RAFTKV_LONG_WAIT` with the holder's key.
   * @throws {RaftKvError} TIMEOUT.
   * @example
   * ```ts
   * const lock = await client.lock("report", { timeoutMs: 30_000 });
   * try {
   *   await client.put("report/state", "running", { signal: lock.signal });
   * } finally {
   *   await lock.release();
   * }
   *
   * // A semaphore: up to three callers hold this lock at once.
   * const slot = await client.lock("exports", { holders: 3 });
   * await slot.release();
   * ```
   */
  lock(name: string, options?: LockOptions): Promise<Lock>;
  lock(name: string, options: LockOptions | TryLockOptions = NO_OPTIONS): Promise<Lock | null> {
    return acquire(this, name, options);
  }

  /**
   * Acquires a lock, runs `work`, and releases the lock even if `work` throws. Returns the result of `work`. It waits
   * for the lock as {@link Client.lock} does. Stop the work when `lock.signal` aborts, because the lock is then lost.
   * @throws {RaftKvError} TIMEOUT; LOCK_LOST if the lock was lost before `work` ended, unless `work` has thrown another
   * error than the abort of `lock.signal`. The work has then run, perhaps at the same time as another holder's, and
   * nothing is undone.
   * @example
   * ```ts
   * const status = await client.withLock("report", async (lock) => {
   *   const response = await fetch("http://localhost:8080/report", { signal: lock.signal });
   *   return response.status;
   * });
   * ```
   */
  withLock<T>(
    name: string,
    work: (lock: Lock) => Promise<T> | T,
    options: LockOptions = NO_OPTIONS,
  ): Promise<T> {
    return withLock(this, name, work, options);
  }

  /**
   * Returns a handle for campaigning in an election or observing it.
   * @throws {RaftKvError} INVALID_ARGUMENT.
   * @example
   * ```ts
   * const stop = new AbortController();
   * process.once("SIGTERM", () => stop.abort());
   *
   * await client.election("scheduler").run(
   *   "host-a",
   *   ({ signal }) => {
   *     const timer = setInterval(() => console.log("only the leader prints this"), 1000);
   *     signal.addEventListener("abort", () => clearInterval(timer));
   *   },
   *   { signal: stop.signal },
   * );
   * ```
   */
  election(name: string, options: ElectionOptions = NO_OPTIONS): Election {
    return new Election(this, name, options, this.#shared.closing.signal);
  }

  /**
   * Announces an instance of a service: keeps a key present until the registration is closed or the process dies.
   * Resolves once the key is stored, or the first health check has failed. Without `timeoutMs` it waits indefinitely,
   * even through a cluster outage.
   *
   * A later put on the key is overwritten, with the process warning `RAFTKV_KEY_REPLACED`. If a newer instance
   * registers the same key, this one waits, with the warning `RAFTKV_KEY_TAKEN_OVER`.
   * @throws {RaftKvError} TIMEOUT; INVALID_ARGUMENT if the key holds a value without a lease; the errors of `put` that
   * a retry cannot fix.
   * @example
   * ```ts
   * const registration = await client.register("services/api/a", "10.0.0.7:8080");
   *
   * const instances = await client.mirror({ prefix: "services/api/" }); // in the service's callers
   * for (const [key, address] of instances) console.log(key, address);
   *
   * await registration.close(); // on shutdown
   * ```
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
   * two clients share their connections, so closing either closes both. Namespaces can be nested, and the prefix counts
   * toward the maximum key length.
   * @throws {RaftKvError} INVALID_ARGUMENT.
   * @example
   * ```ts
   * const shop = client.namespace("shop/");
   * await shop.put("mode", "open"); // writes shop/mode
   * ```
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

  /**
   * Tells when and by whom a key or range was changed, newest first. Fails like `get`, or with NOT_UPGRADED.
   * @example
   * ```ts
   * const { entries } = await client.history({ prefix: "config/" }, { limit: 10 });
   * for (const { revision, time, author } of entries) console.log(revision, time, author?.client);
   * ```
   */
  history<K extends Bytes>(
    keys: K | Range<K>,
    options: HistoryOptions = NO_OPTIONS,
  ): Promise<HistoryResult<KindOf<K>>> {
    return history(this.#past, keys, options) as Promise<HistoryResult<KindOf<K>>>;
  }

  /**
   * Returns the revision that the cluster had at a time. Fails like `history`. A time before the history fails with
   * COMPACTED, and the message names the earliest one.
   */
  revisionAt(time: Date, options: RequestOptions = NO_OPTIONS): Promise<number> {
    return revisionAt(this.#past, time, options);
  }

  /**
   * Reverts the changes of one revision, and never a later change. A large undo takes several atomic steps, so it may
   * fail after some keys are back. It can then be repeated. In a namespace, it reverts only that namespace's keys.
   * @throws {RaftKvError} UNDO_CONFLICT, COMPACTED, FUTURE_REVISION, NOT_UPGRADED, and the errors of `put`.
   * @example
   * ```ts
   * const { deleted, revision } = await client.delete({ prefix: "config/" });
   * if (deleted > 0) await client.undo(revision); // without a deletion, the revision is that of an earlier write
   * ```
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

  // Upholds F17.
  /**
   * Returns each key to what it was before the selected changes. It lists the keys that somebody else has changed
   * since, and reverts the others. Fails like `undo`. To repeat it safely, give the same `since` and `until`. The start
   * is inclusive.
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

  /**
   * Discards the history before `revision`, and returns the oldest revision that can still be read as `floor`. Fails
   * like `put`, or with COMPACTED or FUTURE_REVISION.
   */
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

  /**
   * Returns the space that the folders under a prefix take. Needs root. Fails like `get`, or with NOT_UPGRADED. A large
   * store needs a longer `timeoutMs`.
   */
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

  /** Returns the catalog, which maps key ranges to Raft groups. The only group is 1. Fails like `get`. */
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

  // Upholds C4.
  /**
   * Closes the client, with its namespaces, watches and workers. Writes that were already sent fail with
   * OUTCOME_UNKNOWN. All other pending and future calls fail with CLOSED. Resolves when the connections are closed, and
   * is safe to repeat.
   *
   * Release locks and close workers first: otherwise others wait until their leases expire.
   */
  close(): Promise<void> {
    this.#shared.closing.abort();
    void this.#shared.successor?.close();
    return this.#channel.close();
  }

  /** Closes the client at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
