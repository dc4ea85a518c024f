import { unescapeText } from "./arguments.js";
import { usageError } from "../base/errors.js";

/** Parses a decimal integer of at least `min`. @throws {CliError} USAGE. */
export function wholeNumber(option: string, escaped: string, min = 0): number {
  const text = unescapeText(escaped);
  const value = Number(text);
  if (/^\d+$/.test(text) && Number.isSafeInteger(value) && value >= min) return value;
  const allowed = min === 0 ? "a whole number" : `a whole number of at least ${min}`;
  throw usageError(`${option} is "${text}", but must be ${allowed}`);
}

export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** Parses a signed integer, or returns null. It accepts U+2212 as the minus sign, which pasted text may contain. */
export function signedNumberOf(text: string): number | null {
  const plain = text.trim().replace(/^\u2212/, "-");
  // Adding 0 turns -0 into 0.
  return /^[+-]?\d+$/.test(plain) && Number.isSafeInteger(Number(plain)) ? Number(plain) + 0 : null;
}
