import { encodingOf } from "../input/text.js";

/** How a file of each format begins, after its comments, and what it is called. The first match counts. */
const BEGINNINGS = {
  consul: [/^\[\s*\{[^{}]*"flags"\s*:/i, "Consul's export"],
  lines: [
    /^\{(?=.*"key(?:Base64)?"\s*:)(?=.*"value(?:Base64)?"\s*:)|^\[\s*\{\s*"key"/,
    "lines of keys and values",
  ],
  json: [/^(?:\{(?!.*\}\s*[\r\n]\{)|\/\*)/, "a JSON object"],
  env: [/^(?:export\s+)?[\w.-]+\s*=/, "a .env file"],
  yaml: [/^(?:---|%YAML|[\w"'/][^:\r\n]*:\s)/, "YAML"],
} as const;

export type Format = keyof typeof BEGINNINGS;
export const FORMATS: readonly Format[] = ["env", "json", "yaml", "consul", "lines"];

/**
 * Returns a hint for an error message, which names the file's likely format. It is empty if that is `tried` or unknown.
 */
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
