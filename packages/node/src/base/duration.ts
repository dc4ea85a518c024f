const DAY_MS = 86_400_000;
const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: DAY_MS };

/** Parses `500ms`, `1.5h`, `7d` or Go's `1h30m`, in which the units must decrease. Returns NaN for anything else. */
export function millisecondsOf(text: string): number {
  const compact = text.trim().replaceAll(/(?<=\d) (?=[a-z])/g, "");
  let sumMs = 0;
  let lastUnitMs = Infinity;
  let length = 0;
  for (const [part, count, unit = ""] of compact.matchAll(/(\d+(?:\.\d+)?)(ms|[a-z])/gy)) {
    const unitMs = UNIT_MS[unit] ?? Infinity;
    if (unitMs >= lastUnitMs) return Number.NaN;
    sumMs += Number(count) * unitMs;
    lastUnitMs = unitMs;
    length += part.length;
  }
  // Zero turns many settings off, so a short time must not be rounded down to it.
  const isTooShort = sumMs > 0 && sumMs < 0.5;
  return length > 0 && length === compact.length && !isTooShort ? Math.round(sumMs) : Number.NaN;
}

/** Formats a duration in the largest unit that divides it: 7_200_000 becomes "2h". */
export function formatLongDuration(durationMs: number): string {
  const [unit, ms] = Object.entries(UNIT_MS).findLast(([, one]) => durationMs % one === 0) ?? ["ms", 1];
  return `${durationMs / ms}${unit}`;
}
