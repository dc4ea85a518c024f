import { parseSize } from "@raftkv/base";
import { millisecondsOf } from "../../base/duration.js";

export const KIB = 1024;
export const MIB = 1024 * KIB;
export const GIB = 1024 * MIB;
export const HOUR_MS = 3_600_000;

/** A numeric setting, given as a flag (`--tick-ms 10`), a variable (RAFTKV_TICK_MS=10) or a config file key. */
export interface NumericSetting {
  readonly default: number;
  readonly min: number;
  readonly max: number;
  /** The unit of a bare number. Sizes and times may also be written with a unit: `64MiB`, `30s`. */
  readonly unit: "ms" | "seconds" | "bytes" | "count";
  /** A word that stands for 0, even if the range excludes that number. */
  readonly zero?: string;
  readonly description: string;
}

export function allowedValues(numeric: NumericSetting): string {
  const range = `from ${numeric.min} to ${numeric.max}`;
  const zero = numeric.zero === undefined ? "" : `, or ${numeric.zero}`;
  if (numeric.unit === "bytes")
    return `a whole number of bytes ${range}, KiB, MiB and GiB allowed, as in ${numeric.min > 64 * MIB ? 512 : 64}MiB${zero}`;
  if (numeric.unit === "count") return `a whole number ${range}`;
  const unit = numeric.unit === "ms" ? "milliseconds" : "seconds";
  return `a whole number of ${unit} ${range}, or such a time in ms, s, m, h or d, as in 30s${zero}`;
}

/** Parses a setting's value. Returns null if it is malformed or out of range. */
export function parseNumeric(numeric: NumericSetting, text: string): number | null {
  if (text.trim() === numeric.zero) return 0;
  const value = numberOf(numeric, text.trim());
  return Number.isInteger(value) && value >= numeric.min && value <= numeric.max ? value : null;
}

function numberOf(numeric: NumericSetting, text: string): number {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  if (numeric.unit === "ms") return millisecondsOf(text);
  if (numeric.unit === "seconds") return millisecondsOf(text) / 1_000;
  return numeric.unit === "bytes" ? parseSize(text) : Number.NaN;
}
