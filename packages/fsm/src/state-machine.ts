import type { Txn } from "@raftkv/protocol/model";
import { judgeEntry, ownerOf, withheld, withoutForbidden } from "./auth/judge-entry.js";
import type { UsersView } from "./auth/users.js";
import type { Catalog } from "./state/catalog.js";
import type { Command } from "./command/command.js";
import { CommandReader } from "./command/command-codec.js";
import { decide } from "./apply/decision.js";
import type { Decision } from "./apply/decision.js";
import { evaluate, evaluatePut } from "./apply/evaluate.js";
import { SLICE_BYTES } from "./state/items-sample.js";
import type { LeaseStatus } from "./state/leases.js";
import { LOG_FORMAT } from "./command/log-format.js";
import { load, mustLoad } from "./apply/loading.js";
import type { LoadedCommand } from "./apply/loading.js";
import { MachineState } from "./state/machine-state.js";
import type { MutationBatch, SmallStateSlices, Store } from "@raftkv/store";
import type { Alarm } from "./state/alarms.js";
import { ExpiringKeys } from "./state/expiring-keys.js";
import { isDueMark } from "./state/lease-numbers.js";
import { mayBeReserved } from "./stream/reserved-keys.js";
import { StreamReads } from "./stream/stream-reads.js";
import { readPut } from "./command/operation-codec.js";
import { resultBytes } from "./command/result-codec.js";
import type { CommandResult, Refused } from "./command/result.js";
import type { Settings } from "./state/settings.js";
import type { CalendarView } from "./time/calendar.js";
import { readTxn } from "./apply/txn.js";

/** A committed entry, as the log has it. */
export interface CommittedEntry {
  readonly index: number;
  readonly term: number;
  readonly kind: "command" | "noop" | "configuration";
  /** Its body lies in source[bodyFrom, end). */
  readonly source: Uint8Array;
  readonly bodyFrom: number;
  readonly end: number;
}

export interface StateMachineOptions {
  /** The group that it is the state machine of, by default 1. */
  readonly groupId?: number;
  /** Bytes of leases and sessions that a checkpoint or a snapshot encodes in one turn of the event loop. */
  readonly sliceBytes?: number;
  /** The newest format of the log that it is to understand, by default the newest that this version does. */
  readonly logFormat?: number;
}

/** The point in the log at which replicas are to be equal. */
export interface HashPoint {
  readonly index: number;
  readonly revision: number;
  /** The compaction floor. */
  readonly floor: number;
  /** Where the part of the keys begins that is compared; null: all there is is. */
  readonly start: Uint8Array | null;
  /** The small state: to be asked for before anything follows, or never, and to be taken to the end then. */
  readonly state: () => SmallStateSlices;
}

/**
 * Turns committed entries into the store's contents. The same entries give the same contents and the same results on
 * every replica, however they are split over calls (F1): time, order and limits come out of the log, nothing is read
 * but the store as the entries before left it.
 */
export class StateMachine {
  readonly streams: StreamReads;
  readonly expiring: ExpiringKeys;
  readonly #store: Store;
  readonly #state: MachineState;
  /** Of the entry that is being applied. */
  readonly #reader: CommandReader;
  readonly #sliceBytes: number;
  #term: number;
  /** Told where a `hashCheck` or `hashPart` stands, in the middle of a batch: entries behind it may follow at once. Nothing comes of what it does (F1). */
  onHashCheck: ((point: HashPoint) => void) | null = null;

  /**
   * Attaches itself to the store, which refuses direct writes from here on (S6), and takes up the small state of its
   * checkpoint.
   * @throws {CatalogFormatError | SmallStateFormatError} that is none. @throws {NewerFormatError} a newer version wrote it.
   */
  constructor(
    store: Store,
    { groupId = 1, logFormat = LOG_FORMAT, sliceBytes = SLICE_BYTES }: StateMachineOptions = {},
  ) {
    this.#store = store;
    this.#reader = new CommandReader(logFormat);
    const state = new MachineState(groupId, (name) => store.state(name), logFormat);
    this.#state = state;
    this.#term = store.applied.term;
    this.#sliceBytes = sliceBytes;
    this.streams = new StreamReads(state.streams, store);
    this.expiring = new ExpiringKeys(store);
    store.attachGroup({
      smallState: () => state.encode(sliceBytes),
      keysOfLease: (lease) => (isDueMark(lease) ? null : state.leases.keysOf(lease)),
      leaseKeys: (lease, change) => {
        if (!isDueMark(lease)) state.leases.keysChanged(lease, change);
        else if (change > 0) this.expiring.marked(lease);
      },
    });
  }

  get catalog(): Catalog {
    return this.#state.catalog;
  }

  get settings(): Settings {
    return this.#state.settings;
  }

  /** The largest stamp that was applied, in ms (F5). */
  get logTimeMs(): number {
    return this.#state.logTimeMs;
  }

  get calendar(): CalendarView {
    return this.#state.calendar;
  }

  /** Returns a revision that the store had reached at this elapsed time (F11); 0 if none is known. */
  revisionAt(elapsedMs: number): number {
    const { calendar } = this.#state;
    if (!calendar.isCurrent) return 0;
    return elapsedMs >= this.#state.elapsedMs ? this.#store.revision : calendar.history.revisionAt(elapsedMs);
  }

  /**
   * When the next lease or session falls due, in log time; null when there is none. The leader proposes `clock` then,
   * and again as long as this is not later than its log time.
   */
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

  get alarms(): readonly Alarm[] {
    return this.#state.alarms;
  }

  /** The 64-bit id behind a key's lease number; 0 for a due time, which is no lease. A handle that is forgotten stands for itself. */
  leaseIdOf(lease: number): bigint {
    return isDueMark(lease) ? 0n : (this.#state.leaseIds.idOf(lease) ?? BigInt(lease));
  }

  /** All leases, by their ids. `logTimeMs` is the leader's, by default that of the last entry. */
  leases(logTimeMs: number = this.#state.logTimeMs): LeaseStatus[] {
    return this.#state.leases.list(logTimeMs);
  }

  /** Null when there is no such lease. The store lists the keys that are attached to it: `Store.loadLease`. */
  lease(id: number, logTimeMs: number = this.#state.logTimeMs): LeaseStatus | null {
    return this.#state.leases.status(id, logTimeMs);
  }

  /**
   * Answers a transaction that writes nothing as of now, while entries may be applied. It is none itself: nothing is recorded, and no
   * index moves. That the state is new enough the caller has seen to (R18).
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
   * Applies a whole commit advance: entries in order, without gaps, behind `store.applied`. One result an entry, null
   * for those that are no command; they move the applied index as well (F2). It is one batch, unless an entry reads more
   * than single keys: what is before that is handed over then, what it needs is read, and what it changes is written ahead, since an entry takes
   * effect in one turn. What is applied can be read at once; the promise resolves when the results may be told, see
   * `Store.applyMutationsRaft`. One call at a time. It stops behind the entry with which the answers take `answerBytesMax`:
   * there are fewer results than entries then, and the rest is for the next call.
   *
   * An exception in here is not the entry's failure but ours: the store fails with it and the node must stop, or its
   * replica would differ from the others (F4).
   */
  async apply(
    entries: readonly CommittedEntry[],
    answerBytesMax = Number.POSITIVE_INFINITY,
  ): Promise<(CommandResult | null)[]> {
    const results: (CommandResult | null)[] = [];
    let answerBytes = 0;
    try {
      let batch = this.#store.beginBatch();
      for (const entry of entries) {
        if (entry.kind !== "command") {
          this.#begin(batch, entry);
          results.push(null);
          continue;
        }
        const reader = this.#reader;
        reader.open(entry.source, entry.bodyFrom, entry.end);
        let command = reader.kind === "put" ? null : reader.command();
        let denial = this.#state.users.enabled ? judgeEntry(reader, command, this.#state) : null;
        if (denial?.kind === "leases") {
          await this.#store.applyMutationsRaft(batch);
          const forbidden = await this.#state.leaseGuard.forbidden(denial.leases, denial.rights, this.#store);
          const left = withoutForbidden(command, forbidden);
          denial = null;
          if (left?.kind === "refused") denial = left;
          else command = left;
          batch = this.#store.beginBatch();
        }
        let decision: Decision | null = null;
        if (denial === null && command !== null && this.#mustLoad(command)) {
          await this.#store.applyMutationsRaft(batch);
          const logTimeMs = this.#logTimeAfter(reader);
          const loaded = await load(command, this.#store, this.#state, logTimeMs);
          batch = this.#store.beginBatch();
          const renewedMs = entry.term === this.#term ? null : this.#state.logTimeMs;
          decision = decide(command, { batch, state: this.#state, logTimeMs, renewedMs }, loaded);
          await this.#store.writeAhead(batch, decision.changes);
        }
        const result =
          denial === null
            ? this.#carryOut(batch, entry, command, decision)
            : this.#deny(batch, entry, denial);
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

  /** A command that is answered without being carried out reads nothing. */
  #mustLoad(command: Command): command is LoadedCommand {
    const { sessions, settings } = this.#state;
    const reader = this.#reader;
    if (!mustLoad(command, this.#state, this.#logTimeAfter(reader))) return false;
    if (reader.session === 0) return true;
    const session = sessions.find(reader.session);
    if (session === null || sessions.answerTo(session, reader, settings) !== null) return false;
    return sessions.refusalBehind(session, reader) === null;
  }

  #logTimeAfter({ stampMs }: { readonly stampMs: number }): number {
    return Math.max(this.#state.logTimeMs, stampMs);
  }

  /** Every entry moves the applied index (F2); the first of a term renews leases and sessions (F5). */
  #begin(batch: MutationBatch, entry: CommittedEntry): void {
    batch.beginEntry(entry.index, entry.term);
    if (entry.term === this.#term) return;
    this.#term = entry.term;
    this.#state.beginTerm(batch.revision);
  }

  /** In one turn: the keys, the small state and the applied index change together, and a checkpoint sees all or nothing. */
  #carryOut(
    batch: MutationBatch,
    entry: CommittedEntry,
    command: Command | null,
    decision: Decision | null,
  ): CommandResult {
    const state = this.#state;
    const reader = this.#reader;
    this.#begin(batch, entry);
    state.advance(reader.stampMs, batch.revision);
    if (reader.session === 0) return this.#evaluate(batch, entry.index, command, decision);
    const { sessions, settings } = state;
    const session = sessions.find(reader.session);
    if (reader.user !== 0 && session?.owner === 0) session.owner = ownerOf(reader, state);
    const answer = sessions.answerTo(session, reader, settings);
    if (session !== null) sessions.heard(session, reader.answeredBelow, state.logTimeMs);
    if (answer !== null) return answer;
    const result =
      (session === null ? null : sessions.refusalBehind(session, reader)) ??
      this.#evaluate(batch, entry.index, command, decision);
    if (session !== null) sessions.record(session, reader.number, result, batch.revision, settings);
    return result;
  }

  /** A missing permission is recorded like any refusal, so that no late copy is carried out. A stranger leaves the session untouched. */
  #deny(batch: MutationBatch, entry: CommittedEntry, denial: Refused): CommandResult {
    const state = this.#state;
    const reader = this.#reader;
    this.#begin(batch, entry);
    state.advance(reader.stampMs, batch.revision);
    if (reader.session === 0 || denial.code !== "PERMISSION_DENIED") return denial;
    const { sessions, settings } = state;
    const session = sessions.find(reader.session);
    const answer = sessions.answerTo(session, reader, settings);
    if (session === null) return answer ?? denial;
    if (session.owner === 0) session.owner = ownerOf(reader, state);
    sessions.heard(session, reader.answeredBelow, state.logTimeMs);
    if (answer !== null)
      return session.results.has(reader.number) ? withheld(answer, denial, batch.revision) : answer;
    sessions.record(session, reader.number, denial, batch.revision, settings);
    return denial;
  }

  #evaluate(
    batch: MutationBatch,
    index: number,
    command: Command | null,
    decision: Decision | null,
  ): CommandResult {
    const state = this.#state;
    if (command !== null) state.calendar.carryingOut(command);
    if (decision !== null) return decision.conclude();
    if (command?.kind === "hashCheck") this.#tellHashPoint(index, batch.revision, null);
    // A copy: the entry's bytes are not kept for as long as somebody reads.
    if (command?.kind === "hashPart")
      this.#tellHashPoint(index, batch.revision, Uint8Array.from(command.start));
    if (command !== null) {
      const { compactionFloor } = this.#store;
      const result = evaluate(command, {
        index,
        session: this.#reader.session,
        owner: command.kind === "sessionOpen" ? ownerOf(this.#reader, state) : 0,
        batch,
        state,
        compactionFloor,
      });
      if (result.kind === "upkeep") this.expiring.expired += result.deleted;
      return result;
    }
    const reader = this.#reader;
    const flags = reader.byte();
    if (flags === 0 && state.ownsAllKeys) {
      const { at } = reader;
      const placed = reader.placedPut();
      if (!mayBeReserved(placed, state))
        return { kind: "put", revision: batch.putPlaced(placed, 0), previous: null };
      reader.at = at;
    }
    const put = readPut(reader, flags);
    reader.end();
    state.calendar.carryingOut(put);
    return evaluatePut(put, batch, state);
  }

  #tellHashPoint(index: number, revision: number, start: Uint8Array | null): void {
    const { compactionFloor: floor } = this.#store;
    const state = (): SmallStateSlices => this.#state.encode(this.#sliceBytes);
    this.onHashCheck?.({ index, revision, floor, start, state });
  }
}
