import type { KeyRange } from "@raftkv/base";
import { spanOf } from "./chunks.js";
import { quoted } from "./naming.js";

/** What an export asked for, and whether it found anything. */
export interface Exported {
  readonly span: KeyRange;
  /** The KEY argument, or null if all keys were exported. */
  readonly key: Buffer | null;
  readonly isSingleKey: boolean;
  readonly isEmpty: boolean;
  /** The revision that `--revision` named, or 0. */
  readonly asked: number;
}

/** Matches a KEY that the user probably meant as the output file. */
const FILE_NAME = /^-$|^\/dev\/|\.(?:jsonl?|ndjson|gz|txt|snap|bak|dump)$/i;

/**
 * Returns a warning if the export lacks what was evidently meant, with the likely cause. Otherwise returns null.
 * @param hasKeys tests whether a range has any key at a revision, where 0 means the latest.
 */
export async function whatWasMissed(
  hasKeys: (keys: KeyRange, revision: number) => Promise<boolean>,
  exported: Exported,
): Promise<string | null> {
  const { asked, isEmpty, isSingleKey, key, span } = exported;
  const text = key?.toString("latin1") ?? "";
  // A single key that is missing, or that ends like a folder, was probably meant as a prefix.
  if (key !== null && isSingleKey && (isEmpty || text.endsWith("/"))) {
    const longerKeys = { start: Buffer.concat([key, Buffer.of(0)]), end: spanOf({ prefix: key }).end };
    const holds = isEmpty ? "is empty" : "holds one key";
    if (await hasKeys(longerKeys, asked))
      return `the export ${holds}: add --prefix to export the keys that start with ${quoted(key)}`;
  }
  if (!isEmpty) return null;
  const likelyCause = async (): Promise<string> => {
    if (asked !== 0 && (await hasKeys(span, 0))) return `the keys were written after revision ${asked}`;
    if (key === null) return "the cluster has no keys; check that it is the cluster you meant";
    if (FILE_NAME.test(text))
      return `${quoted(key)} was taken as a key; the export goes to standard output, so use > FILE`;
    if (text.includes("*")) return "* is not a wildcard; to match a prefix, use --prefix without *";
    return `no key matches ${quoted(key)}; the keys of a namespace begin with its prefix`;
  };
  return `the export is empty: ${await likelyCause()}`;
}
