// Lists the formats of `import --format`, and guesses a file's format so that a failed import can suggest it.
import { encodingOf } from "../input/text.js";

/** How a file of each format begins, after its comments, and what it is called. The first match counts. */
const BEGINNINGS = {
  // Consul's export is a list of objects with a "flags" field.
  consul: [/^\[\s*\{[^{}]*"flags"\s*:/i, "Consul's export"],
  // The first line is an object with a key and a value, or the file is a list of such objects.
  lines: [
    /^\{(?=.*"key(?:Base64)?"\s*:)(?=.*"value(?:Base64)?"\s*:)|^\[\s*\{\s*"key"/,
    "lines of keys and values",
  ],
  // A second object on the next line would mean JSON lines, so it must not match.
  json: [/^(?:\{(?!.*\}\s*[\r\n]\{)|\/\*)/, "a JSON object"],
  env: [/^(?:export\s+)?[\w.-]+\s*=/, "a .env file"],
  yaml: [/^(?:---|%YAML|[\w"'/][^:\r\n]*:\s)/, "YAML"],
} as const;

export type Format = keyof typeof BEGINNINGS;
export const FORMATS: readonly Format[] = ["env", "json", "yaml", "consul", "lines"];

/** Guesses the format from a file's first bytes. Returns a suffix for an error, or "" if it is `tried` or unknown. */
export function formatHint(head: Buffer, tried?: Format): string {
  const encoding = encodingOf(head);
  if (encoding === "UTF-32") return "";
  const text = new TextDecoder(encoding)
    .decode(head)
    .replaceAll(/^[ \t]*(?:#|\/\/).*/gm, "")
    .trimStart()
    .slice(0, 4_096);
  if (text.startsWith("```")) return "; remove the lines with ``` around the text";
  const [format, [, name] = []] = Object.entries(BEGINNINGS).find(([, [start]]) => start.test(text)) ?? [];
  return format === undefined || format === tried
    ? ""
    : `; the file seems to be ${name}: import it with --format ${format}`;
}
