const UNIT_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1_000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
};

/** Parses a `grpc-timeout` header (up to eight digits and a unit). Returns `Infinity` if absent, NaN if malformed. */
export function timeoutMsOf(header: string | null): number {
  if (header === null) return Infinity;
  const last = header.length - 1;
  if (last < 1 || last > 8) return NaN;
  let count = 0;
  for (let at = 0; at < last; at++) {
    const digit = header.charCodeAt(at) - 0x30;
    if (digit < 0 || digit > 9) return NaN;
    count = 10 * count + digit;
  }
  return count * (UNIT_MS[header.charAt(last)] ?? NaN);
}
