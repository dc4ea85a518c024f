import type { Range } from "@raftkv/client";
import type { Argv } from "yargs";
import { usageError } from "../../base/errors.js";
import { readPointOptions } from "../../connect/read-point.js";
import { spanOf } from "../../export/chunks.js";
import { parseLongDuration } from "../../input/duration.js";
import { keyRangeOptions } from "../../input/key-arguments.js";
import { clusterOptions, encodingOption, flagOption } from "../../input/shared-options.js";

export const KEY = { type: "string", demandOption: true, describe: "the key (any bytes)" } as const;
export const END = {
  type: "string",
  describe: "the end of the range (exclusive)",
} as const;

export const CHUNKS = flagOption("include the internal keys that hold stream records");

export const YES = flagOption("allow a range that begins with the empty key, such as all keys");

/** An unset variable gives an empty key, and so a range with every program's keys. @throws {CliError} NOT_CONFIRMED. */
export function refuseEmptyStart(keys: Uint8Array | Range<Uint8Array>, verb: string): void {
  if (keys instanceof Uint8Array || spanOf(keys).start.length > 0) return;
  const what = spanOf(keys).end === null ? "all keys" : "all keys before the range's end";
  throw usageError(`nothing was changed: the key is empty; add --yes to ${verb} ${what}`, "NOT_CONFIRMED");
}

export function ttlOf(ttl: string | undefined): { readonly ttlSeconds?: number } {
  return ttl === undefined ? {} : { ttlSeconds: parseLongDuration("--ttl", ttl) / 1000 };
}

export function encodingOptions<T>(parser: Argv<T>) {
  return parser
    .option("key-encoding", encodingOption("keys"))
    .option("value-encoding", encodingOption("values"));
}

export const CONSISTENCY = {
  choices: ["linearizable", "serializable"],
  requiresArg: true,
  default: "linearizable",
  describe: "serializable reads work without a leader but may be stale",
} as const;

export function readOptions<T>(parser: Argv<T>) {
  return readPointOptions(parser).option("consistency", CONSISTENCY);
}

export function rangeOptions<T>(parser: Argv<T>, limit?: string) {
  return encodingOptions(
    clusterOptions(keyRangeOptions(parser.positional("key", KEY).positional("end", END)), limit),
  );
}
