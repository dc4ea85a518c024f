// zlib's CRC-32, computed by the processor where an optional addon allows that. It is five to ten times as fast.
import { createRequire } from "node:module";
import { crc32 as zlibCrc32 } from "node:zlib";

/** Below this size, the addon gains nothing. */
const ADDON_BYTES_MIN = 1024;

type Addon = Readonly<Record<"crc32" | "crc32c", (bytes: Uint8Array, seed?: number) => number>>;

/** The addon, or null if it cannot be loaded. It is loaded on demand, because clients import this module too. */
let addon: Addon | null | undefined;

export function addonFor(bytes: Uint8Array): Addon | null {
  return bytes.length < ADDON_BYTES_MIN ? null : loadAddon();
}

export function loadAddon(): Addon | null {
  if (addon !== undefined) return addon;
  try {
    // A CommonJS bundle has no URL, but it has a file name.
    return (addon = createRequire(import.meta.url ?? __filename)("@node-rs/crc32") as Addon);
  } catch {
    return (addon = null);
  }
}

export function crc32(bytes: Uint8Array, seed = 0): number {
  return addonFor(bytes)?.crc32(bytes, seed) ?? zlibCrc32(bytes, seed);
}
