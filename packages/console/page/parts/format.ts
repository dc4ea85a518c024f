const NUMBER = new Intl.NumberFormat("en");
const SIZE_UNITS = ["B", "KiB", "MiB", "GiB", "TiB"];
const TIME_UNITS = [
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["min", 60_000],
  ["s", 1_000],
] as const;

export function number(value: number): string {
  return NUMBER.format(value);
}

export function counted(count: number, noun: string): string {
  return `${number(count)} ${noun}${count === 1 ? "" : "s"}`;
}

export function size(bytes: number): string {
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), SIZE_UNITS.length - 1);
  const scaled = bytes / 1024 ** power;
  return `${scaled.toFixed(power > 0 && scaled < 10 ? 1 : 0)} ${SIZE_UNITS[power]}`;
}

/** Spells a duration in its two largest units, such as "3 min 20 s". */
export function duration(ms: number): string {
  const at = TIME_UNITS.findIndex(([, unitMs]) => ms >= unitMs);
  const [large, small] = [TIME_UNITS[at], TIME_UNITS[at + 1]];
  if (large === undefined) return `${Math.round(ms)} ms`;
  const rest = small === undefined ? 0 : Math.floor((ms % large[1]) / small[1]);
  return `${number(Math.floor(ms / large[1]))} ${large[0]}${rest === 0 ? "" : ` ${rest} ${small?.[0]}`}`;
}

/** Reads typed seconds. A huge number is cut to 3,000 years, so that the node refuses it by naming its limit. */
export function msOf(seconds: string): number {
  return Math.min(Math.ceil(Number(seconds) * 1_000), 1e14);
}

/** Spells a time in the browser's time zone, as in 2026-01-31 14:05:09 +01:00. */
export function time(ms: number): string {
  const local = new Date(ms - new Date(ms).getTimezoneOffset() * 60_000);
  return Number.isNaN(local.getTime())
    ? ""
    : `${local.toISOString().slice(0, 19).replace("T", " ")} ${zone(ms)}`;
}

export function clock(ms: number): string {
  return time(ms).slice(11);
}

export function zone(ms: number): string {
  const westMs = new Date(ms).getTimezoneOffset() * 60_000;
  return (westMs > 0 ? "-" : "+") + new Date(Math.abs(westMs)).toISOString().slice(11, 16);
}
