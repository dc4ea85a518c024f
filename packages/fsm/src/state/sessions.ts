import { simulator } from "@raftkv/base";
import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import type { Envelope } from "../command/command.js";
import { Owners } from "../quotas/owners.js";
import { DueQueue } from "./due-queue.js";
import type { Due } from "./due-queue.js";
import { ItemsSamples } from "./items-sample.js";
import { KeptResults } from "./kept-results.js";
import { refused } from "../command/result.js";
import type { CommandResult, Refused } from "../command/result.js";
import { resultBytes } from "../command/result-codec.js";
import { encodePiece } from "./metadata.js";
import type { Settings } from "./settings.js";

/** A client session, which deduplicates retries (F3). Its id is the index of the entry that opened it. */
export class Session implements Due {
  readonly id: number;
  readonly ttlMs: number;
  dueMs: number;
  removed = false;
  /** The id of the first user to use the session, or 0. No other user may use it (A5). */
  owner = 0;
  readonly results = new KeptResults();

  constructor(id: number, ttlMs: number, dueMs: number) {
    this.id = id;
    this.ttlMs = ttlMs;
    this.dueMs = dueMs;
  }

  get serial(): number {
    return this.id;
  }
}

/** These refusals are not recorded, so a retry with the same sequence number is evaluated again. */
const NOT_RECORDED: ReadonlySet<string> = new Set(["OUT_OF_ORDER", "SESSION_EXPIRED", "OVERLOADED"]);

/** The open sessions, and the results that their clients have not acknowledged yet. */
export class Sessions {
  /** Who opened each session, and is charged for it. Who may use it is `Session.owner`. */
  readonly owners = new Owners();
  /** Ordered by id, because ids are log indexes. */
  readonly #byId = new Map<number, Session>();
  readonly #queue = new DueQueue<Session>();
  /** Caches the last lookup, since one session's commands tend to arrive together. */
  #lastFound: Session | null = null;
  #totalResultBytes = 0;
  /** The sum of all sessions' spans. A span counts the sequence numbers from the oldest unacknowledged one on. */
  #totalSpan = 0;
  /** The snapshots that are being encoded. `changing` must precede every change, so that they keep the old state. */
  readonly #samples = new ItemsSamples(writeSession);

  get size(): number {
    return this.#byId.size;
  }

  get nextDueMs(): number | null {
    return this.#queue.first()?.dueMs ?? null;
  }

  find(id: number): Session | null {
    if (this.#lastFound?.id === id) return this.#lastFound;
    const session = this.#byId.get(id) ?? null;
    if (session !== null) this.#lastFound = session;
    return session;
  }

  open(id: number, ttlMs: number, logTimeMs: number, owner = 0): void {
    const session = new Session(id, ttlMs, logTimeMs + ttlMs);
    session.owner = owner;
    this.#add(session);
  }

  close(id: number): void {
    const session = this.#byId.get(id);
    if (session === undefined) return;
    this.#samples.changing(session);
    this.#queue.remove(session);
    this.#byId.delete(id);
    this.owners.release(id);
    this.#totalResultBytes -= session.results.bytes;
    this.#totalSpan -= session.results.span;
    if (this.#lastFound === session) this.#lastFound = null;
  }

  /**
   * Returns the recorded result if the command is a retry, a refusal if it cannot run now, or null if it should be
   * executed. Changes no state. A sequence `number` of 0 marks a command that is safe to repeat. The client has
   * acknowledged the results of all numbers below `answeredBelow`.
   */
  answerTo(session: Session | null, envelope: Envelope, settings: Settings): CommandResult | null {
    const { number, predecessor } = envelope;
    if (session === null) return refused("SESSION_EXPIRED", { session: envelope.session });
    if (number === 0) return null;
    const { results } = session;
    const answeredBelow = Math.max(results.answeredBelow, envelope.answeredBelow);
    if (number < answeredBelow) return refused("OUTCOME_UNKNOWN", { number, answeredBelow });
    const recordedResult = results.get(number);
    simulator?.mark("a retry gets the stored result", recordedResult !== null);
    if (recordedResult !== null) return recordedResult;
    if (number - answeredBelow >= settings.sessionResultsMax) {
      return refused("OVERLOADED", { sessionResultsMax: settings.sessionResultsMax });
    }
    if (this.#exceedsSpanLimit(results, Math.max(results.end, number + 1) - answeredBelow, settings)) {
      return refused("OVERLOADED", { allResultsMax: settings.allResultsMax });
    }
    if (predecessor >= answeredBelow && !results.has(predecessor)) {
      return refused("OUT_OF_ORDER", { predecessor });
    }
    return null;
  }

  /**
   * A pipelined command can name a predecessor that must succeed first. If the predecessor was refused, the command is
   * refused permanently, so that no append overtakes a failed one.
   *
   * A predecessor that the client has acknowledged counts as a success. That is safe because a client acknowledges a
   * failure only when no successor is in flight (F3).
   */
  predecessorRefusal(session: Session, { answeredBelow, predecessor }: Envelope): Refused | null {
    if (predecessor === 0 || predecessor < answeredBelow) return null;
    if (session.results.get(predecessor)?.kind !== "refused") return null;
    return refused("PREDECESSOR_FAILED", { predecessor });
  }

  /** Renews the session and discards acknowledged results. Called for every command, even a refused one. */
  touch(session: Session, answeredBelow: number, logTimeMs: number): void {
    this.#samples.changing(session);
    session.dueMs = logTimeMs + session.ttlMs;
    const { results } = session;
    if (answeredBelow <= results.answeredBelow) return;
    const { bytes, span } = results;
    results.forgetBelow(answeredBelow);
    this.#totalResultBytes += results.bytes - bytes;
    this.#totalSpan += results.span - span;
  }

  /** Stores a result for retries. If the result is too large, only `revision` is stored. */
  record(
    session: Session,
    number: number,
    result: CommandResult,
    revision: number,
    settings: Settings,
  ): void {
    if (number === 0 || session.removed || (result.kind === "refused" && NOT_RECORDED.has(result.code)))
      return;
    this.#samples.changing(session);
    const { results } = session;
    const { span } = results;
    const bytes = resultBytes(result);
    const { resultBytesMax, allResultBytesMax } = settings;
    if (bytes > resultBytesMax || (bytes > 0 && this.#totalResultBytes + bytes > allResultBytesMax)) {
      results.set(number, { kind: "notKept", revision }, 0);
    } else {
      results.set(number, result, bytes);
      this.#totalResultBytes += bytes;
    }
    this.#totalSpan += results.span - span;
  }

  /** Called for the first entry of a term, because clients could not renew sessions while there was no leader (F5). */
  renewAll(logTimeMs: number): void {
    this.#samples.changingAll(this.#byId.values());
    for (const session of this.#byId.values()) session.dueMs = logTimeMs + session.ttlMs;
  }

  /** Returns the ids of overdue sessions, earliest deadline first. */
  due(logTimeMs: number, countMax: number): number[] {
    return this.#queue.due(logTimeMs, countMax).map((session) => session.id);
  }

  slices(sliceBytes: number): Generator<Uint8Array, void, void> {
    return this.#samples.take(this.#byId.values(), sliceBytes);
  }

  read(reader: ByteReader): void {
    for (let left = reader.varint(); left > 0; left--) {
      const id = reader.varint();
      const ttlMs = reader.varint();
      const session = new Session(id, ttlMs, reader.varint());
      session.results.read(reader);
      this.#totalResultBytes += session.results.bytes;
      this.#totalSpan += session.results.span;
      this.#add(session);
    }
  }

  /** Encodes the owners, if any, as a separate piece, so that older versions can still read the sessions. */
  ownersPiece(): Uint8Array | null {
    const ownedSessions: Session[] = [];
    for (const session of this.#byId.values()) if (session.owner !== 0) ownedSessions.push(session);
    if (ownedSessions.length === 0) return null;
    return encodePiece((writer) => {
      writer.varint(ownedSessions.length);
      for (const { id, owner } of ownedSessions) {
        writer.varint(id);
        writer.varint(owner);
      }
    });
  }

  readOwners(reader: ByteReader): void {
    for (let left = reader.varint(); left > 0; left--) {
      const session = this.#byId.get(reader.varint()) ?? reader.fail("an owner refers to an unknown session");
      session.owner = reader.varint();
    }
  }

  /**
   * A session needs one slot per sequence number, from its oldest unacknowledged command to its newest. Returns whether
   * growing the session to `span` slots would exceed `allResultsMax`, the limit over all sessions.
   *
   * Two cases are allowed even beyond the limit:
   * - The command needs no new slot. Refusing it would free nothing, and would hold up the client's acknowledgments.
   * - The session stays within its fair share. This way, a client that never acknowledges cannot block the others.
   */
  #exceedsSpanLimit(results: KeptResults, span: number, { allResultsMax, sessionsMax }: Settings): boolean {
    if (span <= results.span) return false;
    if (this.#totalSpan - results.span + span <= allResultsMax) return false;
    return span > Math.max(1, Math.floor(allResultsMax / sessionsMax));
  }

  #add(session: Session): void {
    this.#byId.set(session.id, session);
    this.#queue.add(session);
  }
}

function writeSession(writer: ByteWriter, session: Session): void {
  writer.varint(session.id);
  writer.varint(session.ttlMs);
  writer.varint(session.dueMs);
  session.results.write(writer);
}
