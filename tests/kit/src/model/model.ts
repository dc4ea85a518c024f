import { DEFAULT_SETTINGS, FIRST_CATALOG } from "@raftkv/fsm";
import { singleKey } from "@raftkv/base";
import type { Alarm, Catalog, Command, CommandResult, Envelope, Op, Settings } from "@raftkv/fsm";
import type { Txn, TxnOutcome } from "@raftkv/fsm";
import { chunkRange } from "@raftkv/protocol";
import type { KeyRange, KeyValue } from "@raftkv/protocol";
import { ModelKeys, intersect, isOne } from "./keys.js";
import { ModelSession, resultBytes } from "./session.js";
import { Refusal, refuse } from "./refusal.js";
import { ModelStreams, plainStream } from "./streams.js";
import { ModelTxn, checkDeletion } from "./txn.js";
import { ModelCalendar } from "./calendar.js";
import { ModelSharing, ownerOf } from "./sharing.js";
import type { ModelQuota, Owners, Sender } from "./sharing.js";
import { undo } from "./undo.js";
import { DUE, increment, isDue, put } from "./writes.js";
import type { World } from "./writes.js";

/** An entry of the log, as what it means. */
export interface ModelEntry {
  readonly term: number;
  /** Null: a no-op, or a change of the members. */
  readonly command: Command | null;
  readonly envelope: Envelope;
  readonly stampMs: number;
  /** The result of a command that is denied or that changes the users. The model does not know the users. */
  readonly given?: CommandResult;
  /** The user whom the envelope names, with one character for each byte of the name. */
  readonly user?: { readonly name: string | null; readonly isRoot: boolean };
  /** The most trimmed chunks that the entry deletes. By default, it deletes all. */
  readonly chunksMax?: number;
}

interface ModelLease {
  readonly ttlMs: number;
  readonly owner: string | null;
  dueMs: number;
}

const GROUP = 1;
const OWNERS_FORMAT = 10;
const FIRST_CLIENT = 4;

/** A naive reference model of the state machine, written from the documentation rather than from the code. */
export class Model {
  index = 0;
  term = 0;
  /** The catalog's bootstrap takes the first. */
  revision = 1;
  floor = 0;
  logTimeMs = 0;
  readonly calendar = new ModelCalendar();
  keys = new ModelKeys();
  streams = new ModelStreams();
  alarms: readonly Alarm[] = [];
  /** The keys as of each revision that changed one, oldest first. */
  readonly #past: { readonly revision: number; readonly keys: ModelKeys }[] = [];
  readonly #expiryRevisions = new Set<number>();
  /** The chosen ids of the leases that have a handle. */
  readonly #ids = new Map<number, bigint>();
  settings: Settings = DEFAULT_SETTINGS;
  catalog: Catalog = FIRST_CATALOG;
  readonly leases = new Map<number, ModelLease>();
  readonly sessions = new Map<number, ModelSession>();
  readonly #sharing = new ModelSharing();
  readonly #sessionOwners = new WeakMap<ModelSession, string | null>();
  /** The labels of the clients, in the order of their first change. */
  readonly #clients: string[] = [];
  #sender: Sender = { user: null, client: null, isRoot: false };

  apply(entry: ModelEntry): CommandResult | null {
    const {
      envelope: { client = 0 },
      user,
    } = entry;
    const label = typeof client === "string" ? client : (this.#clients[client - FIRST_CLIENT] ?? null);
    const { revision, settings } = this;
    if (settings.logFormat >= OWNERS_FORMAT)
      this.#sender = { user: user?.name ?? null, client: label, isRoot: user?.isRoot ?? false };
    const result = this.#apply(entry);
    if (label !== null && this.revision > revision && !this.#clients.includes(label))
      this.#clients.push(label);
    return result;
  }

  /** The model does not know the users, so it must be told when one is gone. */
  keepQuotasOf(exists: (user: string) => boolean): void {
    for (const { name, scope } of this.quotas())
      if (scope === "user" && !exists(name)) this.#sharing.userDeleted(name);
  }

  quotas(): ModelQuota[] {
    return this.#sharing.list(this.keys, this.#leaseOwners, this.streams.owners);
  }

  get #leaseOwners(): Owners {
    return [...this.leases.values()].map(({ owner }) => owner);
  }

  #apply(entry: ModelEntry): CommandResult | null {
    this.index += 1;
    if (entry.term !== this.term) this.#renew();
    if (entry.term !== this.term) this.calendar.lapse();
    this.term = entry.term;
    const { command, envelope, given, stampMs } = entry;
    if (command === null) return null;
    this.logTimeMs = Math.max(this.logTimeMs, stampMs);
    // A request without a login, or in another user's session, does not touch the session (A5).
    if (given?.kind === "refused" && ["UNAUTHENTICATED", "SESSION_EXPIRED"].includes(given.code))
      return given;
    if (envelope.session === 0) return given ?? this.#outcome(command, entry);
    const session = this.sessions.get(envelope.session);
    if (session === undefined) {
      return { kind: "refused", code: "SESSION_EXPIRED", facts: { session: envelope.session } };
    }
    session.dueMs = this.logTimeMs + session.ttlMs;
    const others = [...this.sessions.values()].reduce((sum, { span }) => sum + span, -session.span);
    const answer = session.answerTo(envelope, this.settings, others);
    session.forgetBelow(envelope.answeredBelow);
    if (answer !== null) return answer;
    const result = given ?? session.predecessorRefusal(envelope.predecessor) ?? this.#outcome(command, entry);
    if (this.sessions.has(envelope.session)) this.#record(session, envelope.number, result);
    return result;
  }

  /** Runs a transaction that only reads, on the keys of an earlier moment. */
  read(txn: Txn, keys: ModelKeys): TxnOutcome {
    return new ModelTxn({ ...this.#world(keys, this.streams, 0), keys }).run(txn);
  }

  keysAt(at: number): ModelKeys {
    return this.#past.findLast(({ revision }) => revision <= at)?.keys ?? new ModelKeys();
  }

  /** All that a replica shows of itself, to be compared with one. */
  summary(): Summary {
    const dues = [...this.leases.values(), ...this.sessions.values()].map(({ dueMs }) => dueMs);
    return {
      index: this.index,
      revision: this.revision,
      floor: this.floor,
      keys: this.keys.all().map(plain),
      logTimeMs: this.logTimeMs,
      nextDueMs: dues.length === 0 ? null : Math.min(...dues),
      leases: [...this.leases]
        .sort(([a], [b]) => a - b)
        .map(([lease, { ttlMs, dueMs }]) => ({
          lease,
          id: this.#ids.get(lease) ?? BigInt(lease),
          ttlMs,
          remainingMs: Math.max(0, dueMs - this.logTimeMs),
        })),
      streams: this.streams.all().map(plainStream),
      alarms: this.alarms,
      quotas: this.quotas(),
      sessionsCount: this.sessions.size,
      settings: this.settings,
      catalog: this.catalog,
    };
  }

  #renew(): void {
    for (const held of [...this.leases.values(), ...this.sessions.values()]) {
      held.dueMs = Math.max(held.dueMs, this.logTimeMs + held.ttlMs);
    }
  }

  #record(session: ModelSession, number: number, result: CommandResult): void {
    const isRetried = result.kind === "refused" && ["SESSION_EXPIRED", "OVERLOADED"].includes(result.code);
    if (number === 0 || isRetried) return;
    const bytes = resultBytes(result);
    const kept = [...this.sessions.values()].reduce((sum, one) => sum + one.bytes, 0);
    const { resultBytesMax, allResultBytesMax } = this.settings;
    const fits = bytes <= resultBytesMax && (bytes === 0 || kept + bytes <= allResultBytesMax);
    session.results.set(number, fits ? result : { kind: "notKept", revision: this.revision });
  }

  #outcome(command: Command, { chunksMax = Infinity, envelope }: ModelEntry): CommandResult {
    if (this.settings.logFormat >= 7) this.calendar.carryingOut(command);
    const keys = this.keys;
    const { streams } = this;
    this.keys = keys.copy();
    this.streams = streams.copy();
    try {
      const result = this.#carryOut(command, envelope.session, this.#world(keys, streams, chunksMax));
      this.#checkLeaseKeys(keys);
      if (this.keys.changed) this.#sharing.demandWithinQuotas(keys, this.keys, this.settings.logFormat);
      if (this.keys.changed) this.#past.push({ revision: ++this.revision, keys: this.keys });
      if (this.keys.changed && (command.kind === "expire" || command.kind === "clock"))
        this.#expiryRevisions.add(this.revision);
      return result;
    } catch (error) {
      this.keys = keys;
      this.streams = streams;
      if (error instanceof Refusal) return error.result;
      throw error;
    }
  }

  #world(before: ModelKeys, streamsBefore: ModelStreams, chunksMax: number): World {
    const { keys, streams, settings, logTimeMs, floor } = this;
    return {
      keys,
      before,
      streams,
      streamsBefore,
      settings,
      elapsedMs: logTimeMs + this.calendar.skippedMs,
      floor,
      chunksMax,
      revision: this.revision + 1,
      owner: ownerOf(this.#sender),
      demandOneMore: (owners) =>
        this.#sharing.demandOneMore(
          "streams",
          settings.streamsMax ?? 100_000,
          this.#sender,
          owners,
          streamsBefore.owners,
        ),
      hasLease: (lease) => this.leases.has(lease),
      keysAt: (at) => this.keysAt(at),
    };
  }

  #carryOut(command: Command, session: number, world: World): CommandResult {
    const { keys } = this;
    const next = this.revision + 1;
    const now = (): number => (keys.changed ? next : this.revision);
    switch (command.kind) {
      case "put": {
        this.#checkRoutes([singleKey(command.key)]);
        return { kind: "put", revision: next, previous: put(command, world) };
      }
      case "increment":
        this.#checkRoutes([singleKey(command.key)]);
        return { kind: "increment", revision: next, value: increment(command, world) };
      case "append":
        this.#checkRoutes([chunkRange(command.name)]);
        return { kind: "append", revision: next, ...this.streams.append(command, world) };
      case "streamChange": {
        this.#checkRoutes([chunkRange(command.name)]);
        const changed = this.streams.change(command.name, command.change, command.nowMs, world);
        return { kind: "streamChange", revision: now(), ...changed };
      }
      case "streamUpkeep":
        return { kind: "upkeep", deleted: this.streams.upkeep(command, world) };
      case "expire": {
        const isOver = (lease = 0): boolean =>
          isDue(lease) && lease - DUE <= this.logTimeMs + this.calendar.skippedMs;
        return {
          kind: "upkeep",
          deleted: command.keys.filter((key) => isOver(keys.get(key)?.lease) && keys.delete(key)).length,
        };
      }
      case "undo": {
        this.#checkRoutes(command.changes.map(({ key }) => singleKey(key)));
        const verdicts = undo(
          command,
          world,
          (key) => this.#lastChange(key),
          (at) => this.#expiryRevisions.has(at),
        );
        return { kind: "undo", revision: now(), verdicts };
      }
      case "revisionRaise":
        this.revision = Math.max(this.revision, command.revision);
        if (command.compact) this.floor = Math.max(this.floor, command.revision);
        return { kind: "revisionRaise", revision: this.revision };
      case "calendar":
        this.calendar.tell(command.originMs);
        return { kind: "upkeep", deleted: 0 };
      case "historyLimit": {
        const settings = { ...this.settings };
        if (command.keepMs === null) delete settings.historyKeepMs;
        else settings.historyKeepMs = command.keepMs;
        this.settings = settings;
        return { kind: "upkeep", deleted: 0 };
      }
      case "expiryResume":
      case "backupNote":
        return { kind: "upkeep", deleted: 0 };
      case "quotaChange":
        return this.#sharing.change(command.change, this.keys, this.settings.logFormat);
      case "authChange":
        throw new Error("users have a model of their own, in auth/plain-model.ts");
      case "alarm": {
        const { member, type, raise } = command;
        const others = this.alarms.filter((alarm) => alarm.member !== member || alarm.type !== type);
        const changed = raise === (others.length === this.alarms.length);
        if (changed) this.alarms = raise ? [...others, { member, type }] : others;
        return { kind: "alarm", changed };
      }
      case "delete": {
        this.#checkRoutes([command.range]);
        const found = keys.in(command.range);
        if (!isOne(command.range)) checkDeletion(found, command.wantPrevious, this.settings);
        for (const { key } of found) this.streams.demandFree([key]);
        for (const { key } of found) keys.delete(key);
        const previous = command.wantPrevious ? found : [];
        return { kind: "delete", revision: now(), deleted: found.length, previous };
      }
      case "txn": {
        this.#checkRoutes(rangesOf(command));
        const outcome = new ModelTxn(world).run(command);
        return { kind: "txn", revision: now(), ...outcome };
      }
      case "leaseGrant": {
        const { ttlMs, chosen } = command;
        const { leasesMax } = this.settings;
        const usual = (this.settings.leaseBase ?? 0) + this.index;
        const lease = chosen?.lease ?? usual + (this.leases.has(usual) ? 2 ** 50 : 0);
        if (this.leases.has(lease)) refuse("LEASE_EXISTS", { lease });
        this.#sharing.demandOneMore("leases", leasesMax, this.#sender, this.#leaseOwners);
        this.leases.set(lease, { ttlMs, owner: ownerOf(this.#sender), dueMs: this.logTimeMs + ttlMs });
        if (chosen !== undefined) this.#ids.set(lease, chosen.id);
        return { kind: "leaseGrant", lease, ttlMs };
      }
      case "leaseRevoke": {
        if (!this.leases.has(command.lease)) refuse("LEASE_NOT_FOUND", { lease: command.lease });
        const deleted = this.#endLease(command.lease);
        return { kind: "leaseRevoke", revision: now(), deleted };
      }
      case "leaseKeepAlive":
        return { kind: "leaseKeepAlive", leases: command.leases.map((lease) => this.#keepAlive(lease)) };
      case "sessionOpen": {
        const { ttlMs } = command;
        const { sessionsMax } = this.settings;
        const owners = [...this.sessions.values()].map((one) => this.#sessionOwners.get(one) ?? null);
        const isOfMember = this.settings.logFormat >= OWNERS_FORMAT && ownerOf(this.#sender) === null;
        const sender = { ...this.#sender, isRoot: this.#sender.isRoot || isOfMember };
        this.#sharing.demandOneMore("sessions", sessionsMax, sender, owners);
        const opened = new ModelSession(ttlMs, this.logTimeMs + ttlMs);
        this.sessions.set(this.index, opened);
        this.#sessionOwners.set(opened, ownerOf(this.#sender));
        return { kind: "sessionOpen", session: this.index, ttlMs };
      }
      case "sessionKeepAlive": {
        const found = this.sessions.get(session) ?? refuse("SESSION_EXPIRED", { session });
        return { kind: "sessionKeepAlive", ttlMs: found.ttlMs };
      }
      case "sessionClose":
        if (!this.sessions.delete(session)) refuse("SESSION_EXPIRED", { session });
        return { kind: "sessionClose" };
      case "compact":
        if (command.revision <= this.floor) refuse("COMPACTED", { floor: this.floor });
        if (command.revision > this.revision) refuse("FUTURE_REVISION", { revision: this.revision });
        this.floor = command.revision;
        return { kind: "compact", floor: command.revision };
      case "catalogChange":
        return this.#changeCatalog(command);
      case "clock":
        return this.#expire();
      case "hashCheck":
      case "hashPart":
        return { kind: "hashCheck" };
      case "settingsChange":
        if (this.settings.logFormat < 13 && (command.settings.logFormat ?? 0) >= 13)
          this.#sharing.beginMetadata(this.keys);
        this.settings = { ...this.settings, ...command.settings };
        return { kind: "settingsChange", settings: this.settings };
    }
  }

  #lastChange(key: Uint8Array): number {
    const changes = ({ keys }: { readonly keys: ModelKeys }): boolean =>
      keys.changes.some((change) => Buffer.compare(change.key, key) === 0);
    return this.#past.findLast(changes)?.revision ?? 0;
  }

  #keepAlive(lease: number): { lease: number; ttlMs: number } {
    const found = this.leases.get(lease);
    if (found === undefined) return { lease, ttlMs: 0 };
    found.dueMs = this.logTimeMs + found.ttlMs;
    return { lease, ttlMs: found.ttlMs };
  }

  #endLease(lease: number): number {
    this.leases.delete(lease);
    const attached = this.keys.ofLease(lease);
    for (const { key } of attached) this.keys.delete(key);
    return attached.length;
  }

  #expire(): CommandResult {
    const { leaseExpiryKeysMax } = this.settings;
    const leases: number[] = [];
    let deleted = 0;
    for (const lease of this.#due(this.leases).slice(0, leaseExpiryKeysMax)) {
      const more = this.keys.ofLease(lease).length;
      if (leases.length > 0 && deleted + more > leaseExpiryKeysMax) break;
      leases.push(lease);
      deleted += this.#endLease(lease);
    }
    const sessions = this.#due(this.sessions).slice(0, leaseExpiryKeysMax);
    for (const session of sessions) this.sessions.delete(session);
    return { kind: "clock", leases, sessions, deleted };
  }

  #due(held: ReadonlyMap<number, { readonly dueMs: number }>): number[] {
    const due = [...held].filter(([, { dueMs }]) => dueMs <= this.logTimeMs);
    return due.sort(([a, { dueMs: at }], [b, { dueMs: bt }]) => at - bt || a - b).map(([id]) => id);
  }

  /** The routes are in order, and whole: the generator makes no others. */
  #changeCatalog({ expectedVersion, routes }: Command & { kind: "catalogChange" }): CommandResult {
    const { version, nextRouteId } = this.catalog;
    if (expectedVersion !== version) refuse("CATALOG_VERSION_CONFLICT", { version });
    let next = nextRouteId;
    const changed = routes.map(({ routeId, start, end, groupId }) => {
      const keys = { start: Buffer.from(start), end: end === null ? null : Buffer.from(end) };
      if (routeId === 0) return { routeId: next++, ...keys, groupId, version: 1 };
      const found = this.catalog.routes.find((route) => route.routeId === routeId);
      const before = found ?? refuse("INVALID_ARGUMENT", { routeId });
      const same =
        JSON.stringify([hex(start), hex(end), groupId]) ===
        JSON.stringify([hex(before.start), hex(before.end), before.groupId]);
      return { routeId, ...keys, groupId, version: before.version + (same ? 0 : 1) };
    });
    this.catalog = { version: version + 1, nextRouteId: next, routes: changed };
    return { kind: "catalogChange", version: version + 1 };
  }

  /** No lease has gained keys and has more than it may. */
  #checkLeaseKeys(before: ModelKeys): void {
    const { leaseKeysMax } = this.settings;
    if (this.keys.all().length <= leaseKeysMax) return;
    for (const lease of this.leases.keys()) {
      const count = this.keys.ofLease(lease).length;
      if (count > leaseKeysMax && count > before.ofLease(lease).length) refuse("TOO_LARGE", { leaseKeysMax });
    }
  }

  #checkRoutes(ranges: readonly KeyRange[]): void {
    const { version, routes } = this.catalog;
    for (const range of ranges) {
      const wrong = routes.find((route) => route.groupId !== GROUP && intersect(route, range));
      if (wrong !== undefined) refuse("WRONG_ROUTE", { catalogVersion: version, group: wrong.groupId });
    }
  }
}

export interface Summary {
  readonly index: number;
  readonly revision: number;
  readonly floor: number;
  readonly keys: readonly unknown[];
  readonly logTimeMs: number;
  readonly nextDueMs: number | null;
  readonly leases: readonly {
    readonly lease: number;
    readonly id: bigint;
    readonly ttlMs: number;
    readonly remainingMs: number;
  }[];
  readonly streams: readonly unknown[];
  readonly alarms: readonly Alarm[];
  readonly quotas: readonly ModelQuota[];
  readonly sessionsCount: number;
  readonly settings: Settings;
  readonly catalog: Catalog;
}

/** With its bytes as hex digits, which are quick to compare. */
export function plain({ key, value, ...counters }: KeyValue): unknown {
  return { key: hex(key), value: hex(value), ...counters };
}

function hex(bytes: Uint8Array | null): string | null {
  return bytes === null ? null : Buffer.from(bytes).toString("hex");
}

/** Everything that a transaction names, in the order in which it is judged. */
function rangesOf(txn: Txn): KeyRange[] {
  const ofOp = (op: Op): KeyRange[] => {
    if (op.kind === "txn") return rangesOf(op);
    if (op.kind === "append") return [chunkRange(op.name)];
    return [op.kind === "put" || op.kind === "increment" ? singleKey(op.key) : op.range];
  };
  return [...txn.compares.map(({ range }) => range), ...[...txn.then, ...txn.else].flatMap(ofOp)];
}
