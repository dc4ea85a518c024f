import { median } from "./summary.js";

const MIB = 1024 * 1024;

export function rate(perSecond: number): string {
  return perSecond >= 100 ? Math.round(perSecond).toLocaleString("en-US") : perSecond.toFixed(1);
}

/** Formats microseconds as milliseconds, with fewer decimals for larger values. */
export function millis(micros: number): string {
  const ms = micros / 1000;
  if (ms >= 100) return ms.toFixed(0);
  return ms >= 10 ? ms.toFixed(1) : ms.toFixed(2);
}

export function times(ratio: number): string {
  return `${ratio >= 10 ? ratio.toFixed(1) : ratio.toFixed(2)} ×`;
}

export function mebibytes(bytes: number): string {
  return `${Math.round(bytes / MIB).toLocaleString("en-US")} MiB`;
}

/** Returns the median, followed by the range if the values differ. */
export function spread(values: readonly number[]): string {
  if (values.length === 0) return "";
  const middle = median(values);
  const digits = middle >= 30 ? 0 : middle >= 3 ? 1 : 2;
  const [shown, least, most] = [middle, Math.min(...values), Math.max(...values)].map((value) =>
    value.toLocaleString("en-US", { minimumFractionDigits: digits, maximumFractionDigits: digits }),
  );
  return least === most ? `${shown}` : `${shown} (${least}–${most})`;
}
