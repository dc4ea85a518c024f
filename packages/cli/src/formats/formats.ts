// Lists the formats of configuration files, and guesses a file's format from its name or its beginning.
import { basename } from "node:path";
import type { NamedInput } from "../input/named-input.js";

/** How a file of each format begins, after its comments, and what it is called. The first match counts. */
const BEGINNINGS = [
  // Consul's export is a list of objects with a "flags" field.
  { format: "consul", name: "Consul's export", start: /^\[\s*\{[^{}]*"flags"\s*:/i },
  // The first line is an object with a key and a value, or the file is a list of such objects.
  {
    format: "lines",
    name: "lines of keys and values",
    start: /^\{(?=.*"key(?:Base64)?"\s*:)(?=.*"value(?:Base64)?"\s*:)|^\[\s*\{\s*"key"/,
  },
  // A second object on the next line would mean JSON lines, so it must not match.
  { format: "json", name: "a JSON object", start: /^(?:\{(?!.*\}\s*[\r\n]\{)|\/\*)/ },
  { format: "env", name: "a .env file", start: /^(?:export\s+)?[\w.-]+\s*=/ },
  { format: "yaml", name: "YAML", start: /^(?:---|%YAML|[\w"'/][^:\r\n]*:\s)/ },
];
const PROPERTIES = { format: "properties", name: "Java's properties" };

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

/** Returns a suffix for an error that suggests the file's format, or "" if it is `tried` or unknown. */
export function formatHint({ head, name: file }: NamedInput, tried?: Format): string {
  const text = head
    .toString()
    .trimStart()
    .replaceAll(/^[ \t]*(?:#|\/\/).*/gm, "")
    .trimStart()
    .slice(0, 4_096);
  // Java's properties look like a .env file or like YAML, so only the file's name tells them apart.
  const guess =
    formatOfName(file) === "properties" ? PROPERTIES : BEGINNINGS.find(({ start }) => start.test(text));
  if (guess === undefined || guess.format === tried) return "";
  return `; the file seems to be ${guess.name}: import it with --format ${guess.format}`;
}
