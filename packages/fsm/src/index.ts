export {
  CATALOG_REVISION,
  FIRST_CATALOG,
  bootstrapCatalog,
  decodeCatalog,
  encodeCatalog,
} from "./state/catalog.js";
export type { Catalog } from "./state/catalog.js";
export { NO_SESSION } from "./command/command.js";
export type { Command, Envelope } from "./command/command.js";
export type {
  Compare,
  KeyRange,
  Permission,
  RouteChange,
  Txn,
  TxnDelete as Delete,
  TxnGet as Get,
  TxnOp as Op,
  TxnPut as Put,
} from "@raftkv/protocol/model";
export { decode, encodeInto, encodedSize, stampIn } from "./command/command-codec.js";
export type { DecodedCommand } from "./command/command-codec.js";
export * from "./errors.js";
export type { Alarm } from "./state/alarms.js";
export { backupNoteIn } from "./state/backup-note.js";
export type { DueKey, ExpiringKeys } from "./state/expiring-keys.js";
export type { StreamReads } from "./stream/stream-reads.js";
export { CLOCK_TOLERANCE_MS } from "./time/calendar.js";
export { datesIn } from "./time/checkpoint-dates.js";
export { MachineState } from "./state/machine-state.js";
export { withExpiryHeld } from "./time/hold.js";
export { CLOCK_NOISE_MS, ambiguityText, readingsOf } from "./time/readings.js";
export type { Era, Reading } from "./time/readings.js";
export { LogClock } from "./time/log-clock.js";
export {
  CALENDAR_FORMAT,
  LOG_FORMAT,
  LOG_FORMAT_BASE,
  STAMPS_FORMAT,
  STREAMS_FORMAT,
  demandKnownFormat,
} from "./command/log-format.js";
export { COMMAND_KINDS, formatOf } from "./command/command-kinds.js";
export type { CommandResult, OpResult, Refused, TxnOutcome } from "./command/result.js";
export { DEFAULT_SETTINGS, DEFAULT_STREAMS_MAX } from "./state/settings.js";
export type { Settings } from "./state/settings.js";
export { StateMachine } from "./state-machine.js";
export type { CommittedEntry, HashPoint } from "./state-machine.js";
export * from "./command/validate-command.js";
export { ByteReader } from "./bytes/byte-reader.js";
export { ByteWriter } from "./bytes/byte-writer.js";
export { readResult, writeResult } from "./command/result-codec.js";
export { needsUser } from "./auth/authorize-entry.js";
export type { Rights } from "./auth/rights.js";
export * from "./auth/users.js";
export type { Secret, UsersChange } from "./auth/users-change.js";
export { DUE_MARKS_FROM, HANDLES_FROM, dueTimeOf } from "./state/lease-numbers.js";
export { splitLabel } from "./history/authors.js";
export type { ClientRef } from "./history/authors.js";
export type { Viewer } from "./history/stamps.js";
export * from "./quotas/holdings.js";
