import type { Range } from "@raftkv/client";
import type { Argv } from "yargs";
import { usageError } from "@raftkv/base/command";
import { readPointOptions } from "../../connect/read-point.js";
import { spanOf } from "../../export/chunks.js";
import { parseLongDuration } from "../../input/duration.js";
import { END, keyRangeOptions } from "../../input/key-arguments.js";
import type { KeyArguments } from "../../input/key-arguments.js";
import {
  clusterOptions,
  consistencyOption,
  encodingOption,
  flagOption,
  requiredOperand,
} from "../../input/shared-options.js";

export const KEY = requiredOperand("the key (any bytes)");

export const CHUNKS = flagOption("include the internal keys that hold stream records");

export const YES = flagOption('allow all keys, or another range that begins with "" or "/"');

/**
 * An unset variable makes `"$DIR"` empty and `"$DIR/"` a slash, and so gives a range with every program's keys.
 * @throws {CliError} NOT_CONFIRMED.
 */
export function refuseEmptyStart(keys: Uint8Array | Range<Uint8Array>, verb: string): void {
  const start = keys instanceof Uint8Array ? null : Buffer.from(spanOf(keys).start).toString();
  if (start !== "" && start !== "/") return;
  const cause = start === "" ? "the key is empty" : 'the key is only "/"';
  throw usageError(
    `nothing was changed: ${cause}; add --yes to ${verb} all keys in that range`,
    "NOT_CONFIRMED",
  );
}

export const RANGE = flagOption("all keys from KEY up to, but excluding, END");

/** Somebody who names two keys may mean only those, as with `rm`. @throws {CliError} USAGE. */
export function refuseTwoKeys({ end, prefix, range }: Pick<KeyArguments, "end" | "prefix" | "range">): void {
  if (end === undefined || prefix || range === true) return;
  throw usageError(
    "nothing was changed: for two keys, run the command once for each; for all keys from KEY up to END, add --range",
  );
}

export function ttlOf(ttl: string | undefined): { readonly ttlSeconds?: number } {
  return ttl === undefined ? {} : { ttlSeconds: parseLongDuration("--ttl", ttl) / 1000 };
}

export function encodingOptions<T>(parser: Argv<T>) {
  return parser
    .option("key-encoding", encodingOption("keys"))
    .option("value-encoding", encodingOption("values"));
}

export const CONSISTENCY = consistencyOption("serializable reads work without a leader but may be stale");

export function readOptions<T>(parser: Argv<T>) {
  return readPointOptions(parser).option("consistency", CONSISTENCY);
}

export function rangeOptions<T>(parser: Argv<T>, limit?: string) {
  return encodingOptions(
    clusterOptions(keyRangeOptions(parser.positional("key", KEY).positional("end", END)), limit),
  );
}
