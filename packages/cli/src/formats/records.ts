// The readers for `--format consul` and `--format lines`, which both have one JSON object for each key.
import { TTL_MS_MAX } from "@raftkv/client/internal";
import { base64Bytes } from "../input/byte-text.js";
import { parseJson } from "./json.js";
import { badLine, valueOf } from "./tree.js";
import type { Pair, Tree } from "./tree.js";

const LINE_FIELDS = ["key", "keyBase64", "value", "valueBase64", "ttlMs", "lease"];

/** Reads the output of `consul kv export`, or that of Consul's `/v1/kv/?recurse`, which capitalizes the fields. */
export function* consulPairs(text: string, warn: (text: string) => void): Generator<Pair> {
  const tree = parseJson(text);
  if (tree.kind !== "list") throw badLine(tree.line, "does not begin a list, as `consul kv export` does");
  for (const item of tree.items) {
    const { line } = item;
    const fields = new Map([...fieldsOf(item)].map(([name, value]) => [name.toLowerCase(), value]));
    const key = textOf(fields.get("key"));
    if (key === null || !fields.has("value")) throw badLine(line, 'begins an entry without "key" or "value"');
    if ((textOf(fields.get("flags")) ?? "0") !== "0")
      warn(`line ${line} has flags, which raftkv does not keep`);
    if ((textOf(fields.get("session")) ?? "") !== "")
      warn(`line ${line} is left out, because it is a session's lock`);
    else yield { line, key, value: fromBase64(fields.get("value")) ?? "" };
  }
}

export function* linePairs(text: string, warn: (text: string) => void): Generator<Pair> {
  const known = new Set(LINE_FIELDS);
  for (const record of recordsOf(text)) {
    const { line } = record;
    const fields = fieldsOf(record);
    for (const name of fields.keys()) {
      if (!known.has(name))
        warn(`line ${line} has the field ${JSON.stringify(name)}, which is ignored here and in later lines`);
      known.add(name);
    }
    const ttlMs = Number(textOf(fields.get("ttlMs")));
    if (!Number.isInteger(ttlMs) || ttlMs < 0 || ttlMs > TTL_MS_MAX)
      throw badLine(line, `needs a whole number up to ${TTL_MS_MAX} in "ttlMs"`);
    if ((textOf(fields.get("lease")) ?? "0") !== "0")
      warn(`line ${line} is left out, because it has a lease`);
    else yield { line, key: bytesOf(record, "key"), value: bytesOf(record, "value"), ttlMs };
  }
}

/** Reads the field `name` or `nameBase64`, of which a record must have exactly one. */
function bytesOf(record: Tree, name: "key" | "value"): string | Buffer {
  const fields = fieldsOf(record);
  const plain = fields.get(name);
  const decoded = fromBase64(fields.get(`${name}Base64`));
  const hasText = textOf(plain) !== null;
  if (decoded !== null && !hasText) return decoded;
  // JSON's null is a valid value, but not a valid key.
  if (decoded === null && plain !== undefined && (hasText || name === "value")) return valueOf(plain);
  throw badLine(record.line, `needs either "${name}" or "${name}Base64"`);
}

/**
 * Yields one record for each line, or the items of a single JSON list. A list with `flags` is refused, because it is
 * probably Consul's export, whose base64 values would be stored undecoded.
 */
function* recordsOf(text: string): Generator<Tree> {
  const whole = /^\s*\[/.test(text) ? parseJson(text) : null;
  if (whole?.kind === "list") {
    if (whole.items.some((item) => fieldsOf(item).has("flags")))
      throw badLine(whole.line, "begins a list whose values are in base64: use --format consul");
    return yield* whole.items;
  }
  let line = 0;
  for (const [json] of text.matchAll(/[^\n]*\n?/g)) {
    line += 1;
    if (!/^\s*(?:$|#|\/\/)/.test(json)) yield parseJson(json.trim(), line);
  }
}

function fieldsOf(tree: Tree): Map<string, Tree> {
  if (tree.kind !== "object") throw badLine(tree.line, 'is not an object like {"key":…,"value":…}');
  return tree.members;
}

function textOf(tree: Tree | undefined): string | null {
  return tree === undefined || (tree.kind === "literal" && tree.text === "null") ? null : valueOf(tree);
}

function fromBase64(tree: Tree | undefined): Buffer | null {
  const text = textOf(tree);
  if (tree === undefined || text === null) return null;
  const bytes = tree.kind === "string" ? base64Bytes(text) : null;
  if (bytes !== null) return bytes;
  throw badLine(tree.line, "has a field that must be padded base64, as in AP8=");
}
