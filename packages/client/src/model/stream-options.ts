import { parseSize } from "@raftkv/base";
import { FENCE_BYTES_MAX, RaftKvError, STREAM_NAME_BYTES_MAX } from "@raftkv/protocol";
import type { StreamChange, StreamSettings } from "@raftkv/protocol";
import { invalid } from "../base/invalid.js";
import { toBytes } from "../base/bytes.js";
import type { Bytes } from "../base/bytes.js";
import { OptionNames } from "../options/option-names.js";
import type { NamesOf } from "../options/option-names.js";
import { REQUEST_NAMES, toCount } from "../options/options.js";
import type { GetOptions, RequestOptions } from "../options/options.js";

/** Conditions for an append. If one is not met, the append fails with APPEND_CONDITION. */
export interface AppendConditions {
  /** The sequence number that the first record must get. */
  readonly matchSeq?: number | undefined;
  /** The fencing token, which must match the stream's fence if one is set. */
  readonly fence?: string | undefined;
}

/** The options of `stream.append`. */
export interface StreamAppendOptions extends RequestOptions, AppendConditions {}

/** The settings of a stream. An omitted setting is left unchanged, and 0 removes a limit. */
export interface StreamCreateOptions extends RequestOptions {
  /** Trims records that are older than this. */
  readonly keepMs?: number | undefined;
  /**
   * Trims the oldest batches to keep the stream within this size, but never the newest one. A string may have a unit,
   * as in "1GiB".
   */
  readonly keepBytes?: number | string | undefined;
  /** Trims the oldest records to keep this many. */
  readonly keepRecords?: number | undefined;
  /** Deletes the stream once it has been empty this long. A later append recreates it without settings or fence. */
  readonly deleteEmptyMs?: number | undefined;
  /** While a fence is set, also rejects appends that carry no token. */
  readonly requireFence?: boolean | undefined;
  /** The sequence number of a new stream's first record. Defaults to 0. */
  readonly startSeq?: number | undefined;
  /** If the stream exists, "update" (the default) changes its settings, and "refuse" fails with STREAM_EXISTS. */
  readonly ifExists?: "update" | "refuse" | undefined;
}

/** The options of `stream.info`, `tail` and `lag`. */
export interface StreamInfoOptions extends RequestOptions, Pick<GetOptions, "consistency"> {}

/** The options of `client.streams`. */
export interface StreamListOptions extends StreamInfoOptions {
  /** The maximum number of streams to list. By default there is no limit. */
  readonly limit?: number | undefined;
  /** The maximum number of streams per request. */
  readonly pageSize?: number | undefined;
  /** Lists only the names that sort after this one. */
  readonly after?: Bytes | null | undefined;
}

export const CONDITION_NAMES: NamesOf<AppendConditions> = { matchSeq: true, fence: true };
export const INFO_NAMES: NamesOf<StreamInfoOptions> = { ...REQUEST_NAMES, consistency: true };

export const CONDITIONS = new OptionNames<AppendConditions>(CONDITION_NAMES);
export const APPEND_OPTIONS = new OptionNames<StreamAppendOptions>({ ...REQUEST_NAMES, ...CONDITION_NAMES });
export const INFO_OPTIONS = new OptionNames<StreamInfoOptions>(INFO_NAMES);
export const LIST_OPTIONS = new OptionNames<StreamListOptions>({
  ...INFO_NAMES,
  limit: true,
  pageSize: true,
  after: true,
});
const CREATE_OPTIONS = new OptionNames<StreamCreateOptions>({
  ...REQUEST_NAMES,
  keepMs: true,
  keepBytes: true,
  keepRecords: true,
  deleteEmptyMs: true,
  requireFence: true,
  startSeq: true,
  ifExists: true,
});

export const NO_FENCE: Uint8Array = new Uint8Array(0);

/** Returns a copy, because the Stream object retains the name. @throws {RaftKvError} INVALID_ARGUMENT, TOO_LARGE. */
export function toStreamName(given: Bytes): Uint8Array {
  const name = toBytes("stream's name", given);
  if (name.length === 0 || name.includes(0))
    throw invalid("a stream's name must not be empty or contain a zero byte");
  return Buffer.from(requireWithinLimit("the stream's name", name, STREAM_NAME_BYTES_MAX));
}

/** Rejects an empty token, which would count as no token and bypass the fence. */
export function toFence(token: string | undefined): Uint8Array {
  if (token === undefined) return NO_FENCE;
  if (typeof token !== "string" || token === "")
    throw invalid(
      `the fence is ${token === "" ? "empty" : typeof token}: a text is expected, as String(lock.token)`,
    );
  return requireWithinLimit("the fence", toBytes("fence", token), FENCE_BYTES_MAX);
}

export function toMatchSeq(matchSeq: number | undefined): number | null {
  return matchSeq === undefined ? null : toCount("matchSeq", matchSeq, 0);
}

export function toSwitch(name: string, value: boolean | undefined, otherwise: boolean): boolean {
  if (value === undefined) return otherwise;
  if (typeof value === "boolean") return value;
  throw invalid(`${name} is ${JSON.stringify(value)}: true or false is expected`);
}

export function toCreation(options: StreamCreateOptions): StreamChange {
  CREATE_OPTIONS.check("create", options);
  const { ifExists = "update", keepBytes, requireFence } = options;
  if (ifExists !== "update" && ifExists !== "refuse")
    throw invalid(`ifExists is ${JSON.stringify(ifExists)}: "update" and "refuse" are allowed`);
  const settings: { -readonly [Name in keyof StreamSettings]?: StreamSettings[Name] } = {};
  for (const name of ["keepMs", "keepRecords", "deleteEmptyMs"] as const)
    if (options[name] !== undefined) settings[name] = toCount(name, options[name], 0);
  if (keepBytes !== undefined) settings.keepBytes = toByteCount("keepBytes", keepBytes);
  if (requireFence !== undefined) settings.requireFence = toSwitch("requireFence", requireFence, false);
  return { kind: "create", settings, ifExists, startSeq: toCount("startSeq", options.startSeq, 0) };
}

export function toByteCount(name: string, given: number | string): number {
  if (typeof given !== "string") return toCount(name, given, 0);
  const bytes = Math.ceil(parseSize(given));
  if (Number.isSafeInteger(bytes)) return bytes;
  throw invalid(`${name} is "${given}": a number of bytes is expected, as in 1000, 500MB or 1GiB`);
}

function requireWithinLimit(what: string, bytes: Uint8Array, limit: number): Uint8Array {
  if (bytes.length <= limit) return bytes;
  throw new RaftKvError("TOO_LARGE", `${what} has ${bytes.length} bytes, the cluster takes ${limit}`, {
    limit,
  });
}
