// Formats the changes that `kv revert --dry-run` shows. `from` is a key's current value, and `to` its reverted one.
import type { RevertResult } from "@raftkv/client";
import type { Encodings } from "../../input/key-value-text.js";
import { shownBytes } from "../../input/byte-text.js";
import { bytesFields } from "../../output/output.js";
import { shortened } from "./history.js";

export type Preview = RevertResult<Uint8Array>["preview"];

/** Long values are shown from this many bytes before their first difference. */
const CONTEXT_BYTES = 20;

export function previewRow({ from, key, to }: Preview[number], encodings: Encodings): string[] {
  const start = from === null || to === null ? 0 : firstShownByte(from, to);
  const ellipsis = start > 0 ? "…" : "";
  const cell = (value: Uint8Array | null): string =>
    value === null ? "(no key)" : ellipsis + shortened(value.subarray(start), encodings.valueEncoding);
  return [shownBytes(key, encodings.keyEncoding), cell(from), cell(to)];
}

function firstShownByte(from: Uint8Array, to: Uint8Array): number {
  let commonBytes = 0;
  while (commonBytes < from.length && from[commonBytes] === to[commonBytes]) commonBytes += 1;
  if (commonBytes <= 2 * CONTEXT_BYTES) return 0;
  let start = commonBytes - CONTEXT_BYTES;
  // The cut must not divide a character of UTF-8, whose later bytes begin with the bits 10.
  while (start < commonBytes && (from[start] ?? 0) >> 6 === 0b10) start += 1;
  return start;
}

export function previewJson({ from, key, to }: Preview[number]): object {
  return {
    ...bytesFields("key", key),
    from: from && bytesFields("value", from),
    to: to && bytesFields("value", to),
  };
}
