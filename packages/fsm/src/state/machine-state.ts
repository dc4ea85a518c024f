import { LeaseGuard } from "../auth/lease-guard.js";
import { Users } from "../auth/users.js";
import { CATALOG_STATE, FIRST_CATALOG, decodeCatalog, encodeCatalog } from "./catalog.js";
import type { Catalog } from "./catalog.js";
import { ownsAllKeys } from "./catalog-change.js";
import { readAlarms, writeAlarms } from "./alarms.js";
import type { Alarm } from "./alarms.js";
import { BACKUP_STATE, backupNoteIn, writeBackupNote } from "./backup-note.js";
import type { BackupNote } from "./backup-note.js";
import { LeaseIds } from "./lease-ids.js";
import { Streams } from "../stream/streams.js";
import { SLICE_BYTES } from "./items-sample.js";
import { Leases } from "./leases.js";
import { Calendar } from "../time/calendar.js";
import { Origins } from "../time/origins.js";
import { Authors } from "../history/authors.js";
import {
  CALENDAR_FORMAT,
  LOG_FORMAT,
  PERMISSIONS_FORMAT,
  STAMPS_FORMAT,
  STEPS_FORMAT,
} from "../command/log-format.js";
import type { Owners } from "../quotas/owners.js";
import { Sharing } from "../quotas/sharing.js";
import { Sessions } from "./sessions.js";
import { DEFAULT_SETTINGS, readSettings, writeSettings } from "./settings.js";
import type { Settings } from "./settings.js";
import { decodePiece, encodePiece, pieceHead } from "./metadata.js";

const ALARMS_STATE = "alarms";
const AUTHORS_STATE = "authors";
const CALENDAR_STATE = "calendar";
const CLOCK_STATE = "clock";
const LEASE_IDS_STATE = "lease-ids";
const LEASES_STATE = "leases";
const ORIGINS_STATE = "origins";
const OWNERS_STATE = "session-owners";
const QUOTAS_STATE = "quotas";
const LEASE_HOLDERS_STATE = "lease-holders";
const SESSION_HOLDERS_STATE = "session-holders";
const STREAM_HOLDERS_STATE = "stream-holders";
const SESSIONS_STATE = "sessions";
const SETTINGS_STATE = "settings";
const STREAMS_STATE = "streams";
const USERS_STATE = "users";

/** The metadata: all replicated state except the keys. Replicas at the same index have the same state (F3). */
export class MachineState {
  readonly sessions = new Sessions();
  readonly leases = new Leases();
  readonly leaseIds = new LeaseIds();
  readonly streams = new Streams();
  readonly users = new Users();
  /** `calendar` maps the current log time to a date, and `origins` keeps the earlier mappings, to date old changes. */
  readonly calendar = new Calendar();
  readonly origins = new Origins();
  readonly authors = new Authors();
  readonly sharing: Sharing = new Sharing(this);
  readonly leaseGuard = new LeaseGuard(this.leases);
  /** In the order in which they were raised. */
  alarms: readonly Alarm[] = [];
  backupNote: BackupNote;
  settings: Settings = DEFAULT_SETTINGS;
  /** The log time, which is the largest entry timestamp applied so far (F5). */
  logTimeMs = 0;
  readonly #groupId: number;
  #catalog: Catalog;
  #ownsAllKeys: boolean;

  /** Loads the state from the named pieces of a checkpoint. `piece` returns null for a missing piece. */
  constructor(groupId: number, piece: (name: string) => Uint8Array | null, logFormat = LOG_FORMAT) {
    this.#groupId = groupId;
    const bytes = piece(CATALOG_STATE);
    this.#catalog = bytes === null ? FIRST_CATALOG : decodeCatalog(bytes);
    this.#ownsAllKeys = ownsAllKeys(this.#catalog, groupId);
    this.backupNote = backupNoteIn(piece);
    decodePiece(CLOCK_STATE, piece(CLOCK_STATE), (reader) => (this.logTimeMs = reader.varint()));
    decodePiece(LEASES_STATE, piece(LEASES_STATE), (reader) => this.leases.read(reader));
    decodePiece(SESSIONS_STATE, piece(SESSIONS_STATE), (reader) => this.sessions.read(reader));
    decodePiece(SETTINGS_STATE, piece(SETTINGS_STATE), (reader) => {
      this.settings = { ...DEFAULT_SETTINGS, ...readSettings(reader, logFormat) };
    });
    decodePiece(CALENDAR_STATE, piece(CALENDAR_STATE), (reader) => this.calendar.read(reader));
    decodePiece(ORIGINS_STATE, piece(ORIGINS_STATE), (reader) => this.origins.read(reader));
    decodePiece(AUTHORS_STATE, piece(AUTHORS_STATE), (reader) => this.authors.read(reader));
    decodePiece(ALARMS_STATE, piece(ALARMS_STATE), (reader) => (this.alarms = readAlarms(reader)));
    decodePiece(LEASE_IDS_STATE, piece(LEASE_IDS_STATE), (reader) => this.leaseIds.read(reader));
    decodePiece(STREAMS_STATE, piece(STREAMS_STATE), (reader) => this.streams.read(reader));
    decodePiece(USERS_STATE, piece(USERS_STATE), (reader) => this.users.read(reader));
    decodePiece(OWNERS_STATE, piece(OWNERS_STATE), (reader) => this.sessions.readOwners(reader));
    decodePiece(QUOTAS_STATE, piece(QUOTAS_STATE), (reader) => this.sharing.read(reader));
    const readOwners = (name: string, owners: Owners): void =>
      decodePiece(name, piece(name), (reader) => owners.read(reader));
    readOwners(LEASE_HOLDERS_STATE, this.leases.owners);
    readOwners(SESSION_HOLDERS_STATE, this.sessions.owners);
    readOwners(STREAM_HOLDERS_STATE, this.streams.owners);
  }

  get groupId(): number {
    return this.#groupId;
  }

  get catalog(): Catalog {
    return this.#catalog;
  }

  set catalog(catalog: Catalog) {
    this.#catalog = catalog;
    this.#ownsAllKeys = ownsAllKeys(catalog, this.#groupId);
  }

  get ownsAllKeys(): boolean {
    return this.#ownsAllKeys;
  }

  /** Log time plus the wall-clock time that passed while log time stood still (F11). */
  get elapsedMs(): number {
    return this.logTimeMs + this.calendar.skippedMs;
  }

  /** Advances log time to an entry's timestamp. `revision` is the store's revision before that entry. */
  advance(stampMs: number, revision: number): void {
    if (stampMs <= this.logTimeMs) return;
    this.calendar.advancing(this.logTimeMs, stampMs, revision);
    this.logTimeMs = stampMs;
  }

  /** Applies the changes, and migrates the state if they activate a new log format. */
  changeSettings(changes: Partial<Settings>): void {
    const { logFormat } = this.settings;
    this.settings = { ...this.settings, ...changes };
    const begins = (format: number): boolean => logFormat < format && this.settings.logFormat >= format;
    if (begins(CALENDAR_FORMAT)) this.calendar.becomeReplicated();
    if (begins(PERMISSIONS_FORMAT)) this.users.joinAllKeys();
    if (begins(STEPS_FORMAT)) this.sharing.prefixes.beginMetadata();
  }

  /** Whether each change stores its time and its author, which together are called its stamp (F16). */
  get hasStamps(): boolean {
    return this.settings.logFormat >= STAMPS_FORMAT;
  }

  /**
   * Sets the *origin*, which is the wall-clock time agreed by the voters minus log time, or 0 if it is unknown (F11).
   * Log time may have stood still after `revision`, so the old origin first "lapses": it no longer counts as current.
   */
  setOrigin(originMs: number, revision: number): void {
    this.calendar.lapse(this.logTimeMs, revision);
    if (originMs !== 0) this.calendar.agree(originMs);
    this.noteOrigin(revision);
  }

  /** Copies the calendar's origin to `origins`, so that the changes after `revision` can later be given a date. */
  noteOrigin(revision: number): void {
    if (!this.hasStamps) return;
    this.origins.lapse(revision);
    if (this.calendar.isCurrent) this.origins.agree(this.calendar.originMs);
  }

  get #hasCalendar(): boolean {
    return this.settings.logFormat >= CALENDAR_FORMAT;
  }

  /** The log time at which the next lease or session expires. No lease does while a restore has put expiry on hold. */
  get nextDueMs(): number | null {
    const lease = this.calendar.isHeld ? null : this.leases.nextDueMs;
    const session = this.sessions.nextDueMs;
    return lease === null || session === null ? (lease ?? session) : Math.min(lease, session);
  }

  /** `revision` is the store's revision after the lease's keys were deleted. */
  endLease(lease: number, revision: number): void {
    this.leases.remove(lease);
    this.leaseGuard.ended(lease);
    this.leaseIds.ended(lease, revision, this.settings.leasesMax);
  }

  /** Makes up for the time without a leader: renews leases and sessions (F5), and notes a gap in log time (F11). */
  beginTerm(revision: number): void {
    this.origins.interrupt(revision);
    if (this.#hasCalendar) this.setOrigin(0, revision);
    this.leases.renewAll(this.logTimeMs);
    this.sessions.renewAll(this.logTimeMs);
  }

  /**
   * Encodes a snapshot of the state in slices of about `sliceBytes`, so that entries can be applied in between (C5).
   * Every replica produces the same bytes. The caller must consume every slice.
   */
  encode(sliceBytes = SLICE_BYTES): Iterable<readonly [name: string, bytes: Uint8Array]> {
    const { alarms, backupNote: note, leaseIds, streams } = this;
    // Pieces added in log format 6 are omitted while empty, so that old and new members encode the same bytes.
    return slicesOf([
      [ALARMS_STATE, alarms.length === 0 ? [] : [encodePiece((writer) => writeAlarms(writer, alarms))]],
      [AUTHORS_STATE, this.hasStamps ? [encodePiece((writer) => this.authors.write(writer))] : []],
      [BACKUP_STATE, note.version === 0 ? [] : [encodePiece((writer) => writeBackupNote(writer, note))]],
      [CALENDAR_STATE, this.#hasCalendar ? [encodePiece((writer) => this.calendar.write(writer))] : []],
      [CATALOG_STATE, [encodeCatalog(this.#catalog)]],
      [CLOCK_STATE, [encodePiece((writer) => writer.varint(this.logTimeMs))]],
      [LEASE_HOLDERS_STATE, ownersSlices(this.leases.owners)],
      [LEASE_IDS_STATE, leaseIds.size === 0 ? [] : withHead(leaseIds.slices(sliceBytes))],
      [LEASES_STATE, withHead(this.leases.slices(sliceBytes))],
      [ORIGINS_STATE, this.hasStamps ? [encodePiece((writer) => this.origins.write(writer))] : []],
      [QUOTAS_STATE, ifAny(this.sharing.piece())],
      [SESSION_HOLDERS_STATE, ownersSlices(this.sessions.owners)],
      [OWNERS_STATE, ifAny(this.sessions.ownersPiece())],
      [SESSIONS_STATE, withHead(this.sessions.slices(sliceBytes))],
      [SETTINGS_STATE, [encodePiece((writer) => writeSettings(writer, this.settings))]],
      [STREAM_HOLDERS_STATE, ownersSlices(streams.owners)],
      [STREAMS_STATE, streams.wereUsed ? withHead(streams.slices(sliceBytes)) : []],
      [USERS_STATE, ifAny(this.users.piece())],
    ]);
  }
}

function ifAny(piece: Uint8Array | null): Uint8Array[] {
  return piece === null ? [] : [piece];
}

function ownersSlices(owners: Owners): Iterable<Uint8Array> {
  return owners.size === 0 ? [] : withHead(owners.slices());
}

function* withHead(slices: Iterable<Uint8Array>): Generator<Uint8Array, void, void> {
  yield pieceHead();
  yield* slices;
}

function* slicesOf(
  pieces: readonly (readonly [name: string, slices: Iterable<Uint8Array>])[],
): Generator<readonly [name: string, bytes: Uint8Array], void, void> {
  for (const [name, slices] of pieces) for (const slice of slices) yield [name, slice];
}
