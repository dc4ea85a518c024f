import type { Range } from "@raftkv/client";
import type { Argv } from "yargs";
import { usageError } from "@raftkv/base/command";
import { argumentBytes, shownBytes } from "./byte-text.js";
import type { Encoding } from "./byte-text.js";
import { flagOption } from "./shared-options.js";
import { INVISIBLE_START } from "./text.js";

export interface KeyArguments {
  readonly key: string;
  readonly end: string | undefined;
  readonly prefix: boolean;
  readonly fromKey: boolean;
  readonly range?: boolean;
  readonly keyEncoding: Encoding;
}

export type OptionalKeyArguments = Omit<KeyArguments, "key"> & { readonly key: string | undefined };

export const KEY_OR_ALL = {
  type: "string",
  describe: "a key, or the start of a range; omit it for all keys",
} as const;
export const END = { type: "string", describe: "the end of the range (exclusive)" } as const;

export function keyRangeOptions<T>(parser: Argv<T>) {
  return parser
    .option("prefix", flagOption("all keys that start with KEY"))
    .option("from-key", flagOption("all keys from KEY onwards, in byte order"));
}

/** A prefix of settings that ends in a letter or digit gets a slash, so that `shop` does not cover `shopping/`. */
export function withSlash(prefix: string): string {
  return prefix.replace(/[\p{L}\p{N}]$/u, "$&/");
}

/** A bound narrows a prefix only if it begins with that prefix. */
export function hasPrefix(bound: Buffer, prefix: Buffer): boolean {
  return bound.subarray(0, prefix.length).equals(prefix);
}

/**
 * A shell does not split words at a no-break space, so a pasted one becomes a bound that widens a key to a range.
 * Names such a first character of `bound`. Returns null if there is none, or the other bound starts with it too.
 */
export function invisibleStart(bound: string, other: string): string | null {
  const [first] = INVISIBLE_START.exec(bound) ?? [];
  if (first === undefined || other.startsWith(first)) return null;
  return `starts with the invisible character U+${first.codePointAt(0)?.toString(16).toUpperCase().padStart(4, "0")}`;
}

/** Returns the selected range, or null for a single key. @throws {CliError} USAGE if the arguments conflict. */
function rangeOf(
  { end, fromKey, keyEncoding, prefix }: KeyArguments,
  start: Buffer,
): Range<Uint8Array> | null {
  if (prefix && fromKey) throw usageError("--prefix and --from-key cannot be used together");
  if (end !== undefined && fromKey) throw usageError("END and --from-key cannot be used together");
  if (fromKey) return { start };
  if (end === undefined) return prefix ? { prefix: start } : null;
  const endBytes = argumentBytes("END", end, keyEncoding);
  if (prefix && !hasPrefix(endBytes, start))
    throw usageError("END and --prefix cannot be used together, unless END begins with KEY");
  if (Buffer.compare(start, endBytes) >= 0) {
    throw usageError("END must come after KEY in byte order; the range ends before it");
  }
  return { start, end: endBytes };
}

export function keysOf(given: KeyArguments): Uint8Array | Range<Uint8Array> {
  const key = argumentBytes("KEY", given.key, given.keyEncoding);
  return rangeOf(given, key) ?? key;
}

/** Like `keysOf`, but returns a single key as a range that contains only that key. */
export function keyRangeOf(given: KeyArguments): Range<Uint8Array> {
  const key = argumentBytes("KEY", given.key, given.keyEncoding);
  // Appending a zero byte gives the next key in byte order.
  return rangeOf(given, key) ?? { start: key, end: Buffer.concat([key, Buffer.of(0)]) };
}

/** Returns the selected keys, which are all keys if KEY is omitted. */
export function rangeOrAll(argv: OptionalKeyArguments): Range<Uint8Array> {
  const { key } = argv;
  if (key !== undefined) return keyRangeOf({ ...argv, key });
  if (argv.prefix || argv.fromKey) throw usageError("KEY is missing: --prefix and --from-key require it");
  return { prefix: Buffer.alloc(0) };
}

/** Says which range a deletion took, because somebody who names two keys may mean only those. */
export function deletedRange(
  { end, prefix, start }: Partial<Record<"prefix" | "start" | "end", Uint8Array | string | null | undefined>>,
  encoding: Encoding,
): string {
  const parts = Object.entries({
    "that start with": prefix,
    from: start,
    "up to, but not including,": end,
  }).flatMap(([words, key]) =>
    key === undefined || key === null ? [] : [`${words} ${shownBytes(Buffer.from(key), encoding)}`],
  );
  return `deleted the range of all keys ${parts.join(" ")}${(prefix ?? end) === undefined ? " onwards" : ""}`;
}
