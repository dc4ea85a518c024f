import { usageError } from "@raftkv/base/command";

/** Parses a decimal integer of at least `min`. @throws {CliError} USAGE. */
export function wholeNumber(option: string, text: string, min = 0): number {
  const value = Number(text);
  if (/^\d+$/.test(text) && Number.isSafeInteger(value) && value >= min) return value;
  const allowed = min === 0 ? "a whole number" : `a whole number of at least ${min}`;
  throw usageError(`${option} is "${text}", but must be ${allowed}`);
}

/** etcdctl prints a lease's id as 16 hexadecimal digits. Returns why such a text is refused, or null for any other. */
export function whyNoLeaseId(what: string, text: string): string | null {
  // An id below 10 is the same in both forms, and raftkv's own ids of 16 digits have no leading zero.
  if (!/^[\da-f]{16}$/i.test(text) || /^(?:0+\d|[1-9]\d+)$/.test(text)) return null;
  const id = Number.parseInt(text, 16);
  // The cluster maps larger ids to other numbers.
  const advice = id < 2 ** 51 ? `write ${id}` : "`raftkv lease list` shows them";
  return `${what} is "${text}", which is hexadecimal as in etcdctl, but raftkv's lease ids are decimal: ${advice}`;
}

/** Parses a lease's id. @throws {CliError} USAGE. */
export function leaseId(what: string, text: string): number {
  const refusal = whyNoLeaseId(what, text);
  if (refusal !== null) throw usageError(refusal);
  return wholeNumber(what, text, 1);
}

/** Parses a signed integer, or returns null. It accepts U+2212 as the minus sign, which pasted text may contain. */
export function signedNumberOf(text: string): number | null {
  const plain = text.trim().replace(/^\u2212/, "-");
  // Adding 0 turns -0 into 0.
  return /^[+-]?\d+$/.test(plain) && Number.isSafeInteger(Number(plain)) ? Number(plain) + 0 : null;
}
