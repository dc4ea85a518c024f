const UNITS = ["B", "KiB", "MiB", "GiB", "TiB"];

/** Parses "1GiB" as 2^30 bytes and "1GB" as 10^9. Returns NaN for anything else, such as the ambiguous "1G". */
export function parseSize(text: string): number {
  const [, digits, scale = "", binary] =
    /^(\d+(?:\.\d+)?)\s*(?:(?:([kmgt])(i)?)?b)?$/.exec(text.trim().toLowerCase()) ?? [];
  const power = scale === "" ? 0 : "kmgt".indexOf(scale) + 1;
  const bytes = Number(digits) * (binary === undefined ? 1000 : 1024) ** power;
  return power === 0 ? bytes : Math.ceil(bytes);
}

/** Formats a size for people, in at most three digits and a decimal: "512 B", "1.5 MiB", "300 GiB". */
export function formatSize(bytes: number): string {
  let power = 0;
  while (bytes / 1024 ** power >= 1_000 && power < UNITS.length - 1) power += 1;
  const scaled = bytes / 1024 ** power;
  return `${power === 0 || scaled >= 100 ? Math.round(scaled) : scaled.toFixed(1)} ${UNITS[power]}`;
}
