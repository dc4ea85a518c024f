// Lists the formats of configuration files, and guesses a file's format from its name.
import { basename } from "node:path";

export const FORMATS = ["env", "json", "yaml", "properties", "consul", "lines"] as const;
export type Format = (typeof FORMATS)[number];

/** The first match counts, so `.env.json` is JSON and `.env.production` is not. */
const FILE_NAMES = [
  ["json", /\.jsonc?$/],
  ["yaml", /\.ya?ml$/],
  ["properties", /\.properties$/],
  ["env", /(?:^|\.)env(?:\.[^.]+)*$/],
] as const;

export function formatOfName(path: string): (typeof FILE_NAMES)[number][0] | null {
  const name = basename(path).toLowerCase().replace(/\.gz$/, "");
  return FILE_NAMES.find(([, pattern]) => pattern.test(name))?.[0] ?? null;
}
