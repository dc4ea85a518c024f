// Terms used in this file:
// - An entry's *envelope* precedes its command, and names its session, user and client. In each of these, 0 means none.
// - A *stamp* is stored with each change, and gives its log time and its author (F16).
// - A *batch* takes the changes of consecutive entries. `beginBatch` opens it, and `applyMutationsRaft` ends it. While
//   it is open, only `writeAhead` may be awaited. Any other asynchronous step thus ends the batch and opens it again.
// - A command that reads more than single keys is first *loaded* from the store, and then *decided*. A `Decision` has
//   the changes to keys, and a `conclude` function that updates the other state and returns the result.
// - Those changes are *written ahead*: over several event-loop turns, but unseen by readers until the entry begins.
import { simulator } from "@raftkv/base";
import type { Txn } from "@raftkv/protocol/model";
import { authorizeEntry, ownerOf, withheld, withoutForbidden } from "./auth/authorize-entry.js";
import type { UsersView } from "./auth/users.js";
import type { Catalog } from "./state/catalog.js";
import type { Command } from "./command/command.js";
import { CommandReader } from "./command/command-codec.js";
import { decide } from "./apply/decision.js";
import { evaluate, evaluatePut } from "./apply/evaluate.js";
import { SLICE_BYTES } from "./state/items-sample.js";
import type { LeaseStatus } from "./state/leases.js";
import { LOG_FORMAT } from "./command/log-format.js";
import { load, mustLoad } from "./apply/loading.js";
import type { Loaded, LoadedCommand } from "./apply/loading.js";
import { MachineState } from "./state/machine-state.js";
import type { MutationBatch, MetadataSlices, Store } from "@raftkv/store";
import type { Decision } from "./apply/context.js";
import type { Alarm } from "./state/alarms.js";
import { ExpiringKeys } from "./state/expiring-keys.js";
import { isDueMark } from "./state/lease-numbers.js";
import { mayBeReserved } from "./stream/reserved-keys.js";
import { PastReads } from "./history/past-reads.js";
import { EntryStamp } from "./history/stamps.js";
import { StreamReads } from "./stream/stream-reads.js";
import { readPut } from "./command/operation-codec.js";
import { resultBytes } from "./command/result-codec.js";
import type { CommandResult, Refused } from "./command/result.js";
import type { SharingView } from "./quotas/sharing.js";
import type { Settings } from "./state/settings.js";
import type { CalendarView } from "./time/calendar.js";
import { readTxn } from "./apply/txn.js";

/** Stands in for the command of a put. Puts are so common that their fields are read from the entry's bytes. */
const UNDECODED_PUT = null;

export interface CommittedEntry {
  readonly index: number;
  readonly term: number;
  readonly kind: "command" | "noop" | "configuration";
  /** The body is source[bodyFrom, end). */
  readonly source: Uint8Array;
  readonly bodyFrom: number;
  readonly end: number;
}

export interface StateMachineOptions {
  /** The id of the Raft group. Defaults to 1. */
  readonly groupId?: number;
  /** How many bytes of leases and sessions a checkpoint or snapshot encodes per event-loop turn. */
  readonly sliceBytes?: number;
  /** The newest log format to accept. Defaults to the newest that this version supports. */
  readonly logFormat?: number;
}

/** A point in the log at which replicas are compared. */
export interface HashPoint {
  readonly index: number;
  readonly revision: number;
  readonly floor: number;
  /** The first key of the portion to compare, or null to compare everything. */
  readonly start: Uint8Array | null;
  /** Encodes the state other than keys. Call it before the next entry is applied, and consume every slice. */
  readonly state: () => MetadataSlices;
}

/**
 * Applies committed entries to the store. The same entries produce the same contents and results on every replica,
 * however they are batched (F1): time, order and limits come from the log, and the only other input is the store.
 */
export class StateMachine {
  readonly streams: StreamReads;
  readonly expiring: ExpiringKeys;
  readonly past: PastReads;
  readonly #stamp = new EntryStamp();
  readonly #store: Store;
  readonly #state: MachineState;
  /** Positioned at the entry that is being applied. The private methods read that entry's envelope from it. */
  readonly #reader: CommandReader;
  readonly #sliceBytes: number;
  #appliedTerm: number;
  /** The last entry that has raised the log format since this machine was opened, with the store's revision at it. */
  formatSwitch: { readonly index: number; readonly revision: number } | null = null;
  /** Called synchronously at each `hashCheck` or `hashPart` entry. The callback must not change the state (F1). */
  onHashCheck: ((point: HashPoint) => void) | null = null;

  /**
   * Loads the metadata (leases, sessions, users and so on) from the store's checkpoint. From then on the store
   * refuses writes that bypass the state machine (S6).
   * @throws {CatalogFormatError | MetadataFormatError} if the metadata is malformed.
   * @throws {NewerFormatError} if a newer version wrote it.
   */
  constructor(
    store: Store,
    { groupId = 1, logFormat = LOG_FORMAT, sliceBytes = SLICE_BYTES }: StateMachineOptions = {},
  ) {
    this.#store = store;
    this.#reader = new CommandReader(logFormat);
    const state = new MachineState(groupId, (name) => store.state(name), logFormat);
    this.#state = state;
    state.sharing.sender = this.#reader;
    this.#appliedTerm = store.applied.term;
    this.#sliceBytes = sliceBytes;
    this.streams = new StreamReads(state.streams, store);
    this.expiring = new ExpiringKeys(store);
    this.past = new PastReads(store, state);
    // A key with a TTL of its own keeps its expiry time in its lease field. Such a "due mark" names no lease.
    const group: Parameters<Store["attachGroup"]>[0] = {
      metadata: () => state.encode(sliceBytes),
      keysOfLease: (lease) => (isDueMark(lease) ? null : state.leases.keysOf(lease)),
      leaseKeys: (lease, change) => {
        if (!isDueMark(lease)) state.leases.keysChanged(lease, change);
        else if (change > 0) this.expiring.marked(lease);
      },
    };
    simulator?.ledger?.opened({ past: this.past, state, store }, group);
    store.attachGroup(group);
  }

  get catalog(): Catalog {
    return this.#state.catalog;
  }

  get settings(): Settings {
    return this.#state.settings;
  }

  /** The largest entry timestamp applied so far (F5). */
  get logTimeMs(): number {
    return this.#state.logTimeMs;
  }

  get calendar(): CalendarView {
    return this.#state.calendar;
  }

  /** Returns a revision that the store had reached at `elapsedMs` (see `Calendar`, F11), or 0 if none is known. */
  revisionAt(elapsedMs: number): number {
    const { calendar } = this.#state;
    if (!calendar.isCurrent) return 0;
    return elapsedMs >= this.#state.elapsedMs ? this.#store.revision : calendar.history.revisionAt(elapsedMs);
  }

  /** The log time at which the next lease or session expires, or null. The leader then proposes `clock` entries. */
  get nextDueMs(): number | null {
    return this.#state.nextDueMs;
  }

  get sessionsCount(): number {
    return this.#state.sessions.size;
  }

  get leasesCount(): number {
    return this.#state.leases.size;
  }

  get users(): UsersView {
    return this.#state.users;
  }

  get sharing(): SharingView {
    return this.#state.sharing;
  }

  get backupNote(): MachineState["backupNote"] {
    return this.#state.backupNote;
  }

  get alarms(): readonly Alarm[] {
    return this.#state.alarms;
  }

  /** Translates a key's lease number to the 64-bit lease id that clients see, or to 0 for a per-key expiry. */
  leaseIdOf(lease: number): bigint {
    return isDueMark(lease) ? 0n : (this.#state.leaseIds.idOf(lease) ?? BigInt(lease));
  }

  /** Returns all leases by ascending id. The leader passes its current log time as `logTimeMs`. */
  leases(logTimeMs: number = this.#state.logTimeMs): LeaseStatus[] {
    return this.#state.leases.list(logTimeMs);
  }

  /** Returns one page of the leases, from the id `from` on. */
  leasesFrom(from: number, limit: number): LeaseStatus[] {
    return this.#state.leases.idsFrom(from, limit).flatMap((id) => this.lease(id) ?? []);
  }

  lease(id: number, logTimeMs: number = this.#state.logTimeMs): LeaseStatus | null {
    return this.#state.leases.status(id, logTimeMs);
  }

  /**
   * Runs a read-only transaction at the current revision, without a log entry and concurrently with `apply`. The caller
   * must first ensure that the state is recent enough (R18).
   */
  async read(txn: Txn): Promise<CommandResult> {
    const keys = this.#store.hold(this.#store.revision);
    try {
      return await readTxn(txn, keys, this.#store, this.#state);
    } finally {
      keys.release();
    }
  }

  /**
   * Applies consecutive entries that follow `store.applied`, and returns one result per entry. No-ops and
   * configurations yield null, but also advance the applied index (F2). Calls must not overlap. Once the results reach
   * `answerBytesMax`, the call returns early and leaves the remaining entries to the next call.
   *
   * Changes are readable immediately, but results may be sent to clients only when the promise resolves, which in
   * `sync` mode means that they are on disk.
   *
   * An invalid request yields a refusal, so an exception means that this replica is at fault. It puts the store in a
   * failed state, and the node must stop, or its replica would diverge (F4).
   */
  async apply(
    entries: readonly CommittedEntry[],
    answerBytesMax = Number.POSITIVE_INFINITY,
  ): Promise<(CommandResult | null)[]> {
    const results: (CommandResult | null)[] = [];
    let answerBytes = 0;
    const { prefixes } = this.#state.sharing;
    try {
      let batch = this.#store.beginBatch();
      for (const entry of entries) {
        if (entry.kind !== "command") {
          this.#beginEntry(batch, entry);
          results.push(null);
          continue;
        }

        // 1. Read the entry. Before the first stamped change, the store must switch to a format with stamps.
        const reader = this.#reader;
        reader.open(entry.source, entry.bodyFrom, entry.end);
        if (this.#state.hasStamps && !this.#store.isStamped) {
          await this.#store.applyMutationsRaft(batch);
          await this.#store.allowStamps();
          batch = this.#store.beginBatch();
        }
        batch.stamp = this.#state.hasStamps ? this.#stamp.of(reader, this.#state) : null;
        batch.meter = prefixes.size === 0 ? null : prefixes;
        const { revision } = batch;
        let command = reader.kind === "put" ? UNDECODED_PUT : reader.command();

        // 2. Authorize it. A user may use a lease only if they may write all its keys, which may have to be read.
        const access = this.#state.users.enabled ? authorizeEntry(reader, command, this.#state) : null;
        let denial = access?.kind === "refused" ? access : null;
        if (access?.kind === "leases") {
          await this.#store.applyMutationsRaft(batch);
          const forbidden = await this.#state.leaseGuard.forbidden(access.leases, access.rights, this.#store);
          const permittedPart = withoutForbidden(command, forbidden);
          if (permittedPart?.kind === "refused") denial = permittedPart;
          else command = permittedPart;
          batch = this.#store.beginBatch();
        }

        // 3. If it reads more than single keys, load its data and write its changes ahead.
        let decision: Decision | null = null;
        if (denial === null && command !== UNDECODED_PUT && this.#mustLoad(command)) {
          await this.#store.applyMutationsRaft(batch);
          const logTimeMs = this.#logTimeAfter(reader);
          const loaded = await load(command, this.#store, this.#state, logTimeMs);
          batch = this.#store.beginBatch();
          decision = this.#decide(batch, entry, command, loaded, logTimeMs);
          await this.#store.writeAhead(batch, decision.changes);
        }

        // 4. Make it take effect.
        const result =
          denial === null ? this.#execute(batch, entry, command, decision) : this.#deny(batch, entry, denial);
        prefixes.settle();
        if (reader.client !== 0 && batch.revision > revision)
          this.#state.authors.wrote(reader.client, batch.revision);
        simulator?.ledger?.applied({
          store: this.#store,
          state: this.#state,
          batch,
          entry,
          command,
          denial,
          result,
        });
        results.push(result);
        answerBytes += resultBytes(result);
        if (answerBytes >= answerBytesMax) break;
      }
      await this.#store.applyMutationsRaft(batch);
    } catch (error) {
      this.#store.fail(error);
      throw error;
    }
    return results;
  }

  /** Whether the command's data must be loaded. A retry, or a command that its session refuses, needs no data. */
  #mustLoad(command: Command): command is LoadedCommand {
    const { sessions, settings } = this.#state;
    const reader = this.#reader;
    if (!mustLoad(command, this.#state, this.#logTimeAfter(reader))) return false;
    if (reader.session === 0) return true;
    const session = sessions.find(reader.session);
    if (session === null || sessions.answerTo(session, reader, settings) !== null) return false;
    return sessions.predecessorRefusal(session, reader) === null;
  }

  /** Decides an entry's outcome. It anticipates the renewal of all leases that a term's first entry causes (F5). */
  #decide(
    batch: MutationBatch,
    entry: CommittedEntry,
    command: LoadedCommand,
    loaded: Loaded,
    logTimeMs: number,
  ): Decision {
    const renewedMs = entry.term === this.#appliedTerm ? null : this.#state.logTimeMs;
    return decide(command, { batch, state: this.#state, logTimeMs, renewedMs }, loaded);
  }

  #logTimeAfter({ stampMs }: { readonly stampMs: number }): number {
    return Math.max(this.#state.logTimeMs, stampMs);
  }

  /** Every entry advances the applied index (F2). The first entry of a term also renews leases and sessions (F5). */
  #beginEntry(batch: MutationBatch, entry: CommittedEntry): void {
    batch.beginEntry(entry.index, entry.term);
    if (entry.term === this.#appliedTerm) return;
    this.#appliedTerm = entry.term;
    this.#state.beginTerm(batch.revision);
  }

  /** Changes keys, metadata and applied index synchronously, so a checkpoint never sees half an entry. */
  #execute(
    batch: MutationBatch,
    entry: CommittedEntry,
    command: Command | null,
    decision: Decision | null,
  ): CommandResult {
    const state = this.#state;
    const reader = this.#reader;
    // The revision is read first, because beginning the entry reveals the changes that were written ahead.
    const { revision } = batch;
    this.#beginEntry(batch, entry);
    state.advance(reader.stampMs, revision);
    if (reader.session === 0) return this.#evaluate(batch, entry.index, command, decision);
    const { sessions, settings } = state;
    const session = sessions.find(reader.session);
    if (reader.user !== 0 && session?.owner === 0) session.owner = ownerOf(reader, state);
    // The session answers a retry, or a command that it refuses. Null means that the command is new.
    const sessionAnswer = sessions.answerTo(session, reader, settings);
    if (session !== null) sessions.touch(session, reader.answeredBelow, state.logTimeMs);
    if (sessionAnswer !== null) return sessionAnswer;
    const result =
      (session === null ? null : sessions.predecessorRefusal(session, reader)) ??
      this.#evaluate(batch, entry.index, command, decision);
    if (session !== null) sessions.record(session, reader.number, result, batch.revision, settings);
    return result;
  }

  /**
   * Records a permission denial in the session, so that no delayed duplicate is executed. An unauthenticated entry
   * leaves the session untouched.
   */
  #deny(batch: MutationBatch, entry: CommittedEntry, denial: Refused): CommandResult {
    const state = this.#state;
    const reader = this.#reader;
    this.#beginEntry(batch, entry);
    state.advance(reader.stampMs, batch.revision);
    if (reader.session === 0 || denial.code !== "PERMISSION_DENIED") return denial;
    const { sessions, settings } = state;
    const session = sessions.find(reader.session);
    const sessionAnswer = sessions.answerTo(session, reader, settings);
    if (session === null) return sessionAnswer ?? denial;
    if (session.owner === 0) session.owner = ownerOf(reader, state);
    sessions.touch(session, reader.answeredBelow, state.logTimeMs);
    if (sessionAnswer !== null) {
      const isRetry = session.results.has(reader.number);
      return isRetry ? withheld(sessionAnswer, denial, batch.revision) : sessionAnswer;
    }
    sessions.record(session, reader.number, denial, batch.revision, settings);
    return denial;
  }

  /** Runs a command that is not a retry. With a `decision`, its changes to keys have been written ahead already. */
  #evaluate(
    batch: MutationBatch,
    index: number,
    command: Command | null,
    decision: Decision | null,
  ): CommandResult {
    if (command === UNDECODED_PUT) return this.#evaluatePut(batch);
    const state = this.#state;
    state.calendar.noteCommand(command);
    if (decision !== null) return decision.conclude();
    if (command.kind === "settingsChange" && (command.settings.logFormat ?? 0) > state.settings.logFormat)
      this.formatSwitch = { index, revision: batch.revision };
    if (command.kind === "hashCheck") this.#reportHashPoint(index, batch.revision, null);
    // The start key is copied, because hashing outlives the entry's buffer.
    if (command.kind === "hashPart")
      this.#reportHashPoint(index, batch.revision, Uint8Array.from(command.start));
    const { compactionFloor } = this.#store;
    const { session } = this.#reader;
    const owner = command.kind === "sessionOpen" ? ownerOf(this.#reader, state) : 0;
    const result = evaluate(command, { index, session, owner, batch, state, compactionFloor });
    if (result.kind === "upkeep") this.expiring.expired += result.deleted;
    return result;
  }

  /** A put that has no flags and needs no checks goes from the entry's bytes straight to the batch. */
  #evaluatePut(batch: MutationBatch): CommandResult {
    const state = this.#state;
    const reader = this.#reader;
    const flags = reader.byte();
    if (flags === 0 && state.ownsAllKeys) {
      const { at } = reader;
      const placed = reader.placedPut();
      if (!mayBeReserved(placed, state) && batch.meter?.covers(placed) !== true)
        return { kind: "put", revision: batch.putPlaced(placed, 0), previous: null };
      reader.at = at;
    }
    const put = readPut(reader, flags);
    reader.end();
    state.calendar.noteCommand(put);
    return evaluatePut(put, batch, state);
  }

  #reportHashPoint(index: number, revision: number, start: Uint8Array | null): void {
    const { compactionFloor: floor } = this.#store;
    const state = (): MetadataSlices => this.#state.encode(this.#sliceBytes);
    this.onHashCheck?.({ index, revision, floor, start, state });
  }
}
