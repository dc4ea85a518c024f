import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import { NewerFormatError } from "../errors.js";
import { LOG_FORMAT, LOG_FORMAT_BASE } from "../command/log-format.js";

/**
 * Limits that can only be checked when an entry is applied. They are replicated and change only through the log,
 * because per-node limits would make replicas diverge (F1).
 */
export interface Settings {
  /** The maximum number of open sessions. Opening another fails with `OVERLOADED`. */
  readonly sessionsMax: number;
  /** How far a session's sequence numbers may run ahead of the results that its client has acknowledged. */
  readonly sessionResultsMax: number;
  /** The maximum size of a stored result. For a larger result, a retry learns only the command's revision. */
  readonly resultBytesMax: number;
  /** The maximum total size of the stored results of all sessions. */
  readonly allResultBytesMax: number;
  /**
   * The maximum number of unacknowledged sequence numbers over all sessions. Beyond it, a session gets `OVERLOADED`
   * unless it is within its fair share, which is this limit divided by `sessionsMax` and at least 1.
   */
  readonly allResultsMax: number;
  /** The maximum number of keys that one command may delete by range, or scan without returning them. */
  readonly rangeDeleteKeysMax: number;
  /** The maximum size of the keys and values returned by a transaction or a range delete. */
  readonly answerBytesMax: number;
  readonly leasesMax: number;
  /** The maximum number of keys per lease, since a single entry must delete them all. */
  readonly leaseKeysMax: number;
  /** The most keys that one clock entry deletes. The first expired lease is deleted whole, even if it has more keys. */
  readonly leaseExpiryKeysMax: number;
  /** The newest log format that the leader may propose (see `LOG_FORMAT`). It never decreases. */
  readonly logFormat: number;
  /** Added in log format 6. `DEFAULT_STREAMS_MAX` applies until a leader sets a value. */
  readonly streamsMax?: number;
  /** Added in log format 7, and changed only by `historyLimit`. It overrides the leader's own limit. 0 means forever. */
  readonly historyKeepMs?: number;
  /**
   * Added in log format 8. A lease's number is this plus the index of its grant. It is set only in a cluster that
   * continues another cluster's data (F12).
   */
  readonly leaseBase?: number;
}

export const DEFAULT_STREAMS_MAX = 100_000;

export const DEFAULT_SETTINGS: Settings = {
  sessionsMax: 100_000,
  sessionResultsMax: 16_384,
  resultBytesMax: 1024 * 1024,
  allResultBytesMax: 64 * 1024 * 1024,
  allResultsMax: 1_000_000,
  rangeDeleteKeysMax: 100_000,
  answerBytesMax: 2 * 1024 * 1024,
  leasesMax: 100_000,
  leaseKeysMax: 10_000,
  leaseExpiryKeysMax: 10_000,
  logFormat: LOG_FORMAT_BASE,
};

/** A setting is encoded as its position in this list, starting at 1. Never reuse a position. */
const NAMES = [
  "sessionsMax",
  "sessionResultsMax",
  "resultBytesMax",
  "allResultBytesMax",
  "rangeDeleteKeysMax",
  "answerBytesMax",
  "leasesMax",
  "leaseExpiryKeysMax",
  "leaseKeysMax",
  "allResultsMax",
  "logFormat",
  "streamsMax",
  "historyKeepMs",
  "leaseBase",
] as const satisfies readonly (keyof Settings)[];

export const SETTING_NAMES: readonly (keyof Settings)[] = NAMES;

/**
 * Writes the count, then each setting's number and value in order. `logFormat` is omitted while it is the base format,
 * so that members which predate that setting can still read the result.
 */
export function writeSettings(writer: ByteWriter, settings: Partial<Settings>): void {
  const given = NAMES.filter(
    (name) => settings[name] !== undefined && !(name === "logFormat" && settings[name] === LOG_FORMAT_BASE),
  );
  writer.varint(given.length);
  for (const name of given) {
    writer.varint(NAMES.indexOf(name) + 1);
    writer.varint(settings[name] ?? 0);
  }
}

/**
 * Throws `NewerFormatError` if the `logFormat` setting is too new. A newer version may also have written unknown
 * settings. They are encoded after `logFormat`, so the caller gets this error and not a decoding error.
 */
export function readSettings(reader: ByteReader, knownFormat: number = LOG_FORMAT): Partial<Settings> {
  const settings: { -readonly [Name in keyof Settings]?: Settings[Name] } = {};
  for (let left = reader.varint(); left > 0; left--) {
    const number = reader.varint();
    const name = NAMES[number - 1];
    if (name === undefined) reader.fail(`setting ${number} is not in the range 1 to ${NAMES.length}`);
    const value = reader.varint();
    if (name === "logFormat" && value > knownFormat)
      throw new NewerFormatError("the checkpointed state", { format: value, known: knownFormat });
    settings[name] = value;
  }
  return settings;
}
