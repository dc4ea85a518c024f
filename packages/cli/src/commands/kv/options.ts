import type { Argv } from "yargs";
import { readPointOptions } from "../../connect/read-point.js";
import { parseLongDuration } from "../../input/duration.js";
import { keyRangeOptions } from "../../input/key-arguments.js";
import { clusterOptions, encodingOption, flagOption } from "../../input/shared-options.js";

export const KEY = { type: "string", demandOption: true, describe: "the key (any bytes)" } as const;
export const END = {
  type: "string",
  describe: "the end of the range (exclusive)",
} as const;

export const CHUNKS = flagOption("include the internal keys that hold stream records");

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
