import { parseSize } from "@raftkv/base";
import { millisecondsOf } from "../../base/duration.js";

export const KIB = 1024;
export const MIB = 1024 * KIB;
export const GIB = 1024 * MIB;
export const HOUR_MS = 3_600_000;

/** A numeric setting, given as a flag (`--tick-ms 10`), a variable (RAFTKV_TICK_MS=10) or a config file key. */
export interface Knob {
  readonly default: number;
  readonly min: number;
  readonly max: number;
  /** The unit of a bare number. Sizes and times may also be written with a unit: `64MiB`, `30s`. */
  readonly unit: "ms" | "seconds" | "bytes" | "count";
  /** A word that stands for 0, even if the range excludes that number. */
  readonly zero?: string;
  readonly description: string;
}

export function knobAllowed(knob: Knob): string {
  const range = `from ${knob.min} to ${knob.max}`;
  const zero = knob.zero === undefined ? "" : `, or ${knob.zero}`;
  if (knob.unit === "bytes")
    return `a whole number of bytes ${range}, KiB, MiB and GiB allowed, as in ${knob.min > 64 * MIB ? 512 : 64}MiB${zero}`;
  if (knob.unit === "count") return `a whole number ${range}`;
  const unit = knob.unit === "ms" ? "milliseconds" : "seconds";
  return `a whole number of ${unit} ${range}, or such a time in ms, s, m, h or d, as in 30s${zero}`;
}

/** Parses a knob's value. Returns null if it is malformed or out of range. */
export function parseKnob(knob: Knob, text: string): number | null {
  if (text.trim() === knob.zero) return 0;
  const value = numberOf(knob, text.trim());
  return Number.isInteger(value) && value >= knob.min && value <= knob.max ? value : null;
}

function numberOf(knob: Knob, text: string): number {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  if (knob.unit === "ms") return millisecondsOf(text);
  if (knob.unit === "seconds") return millisecondsOf(text) / 1_000;
  return knob.unit === "bytes" ? parseSize(text) : Number.NaN;
}
