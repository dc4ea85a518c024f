// The settings under a prefix at one revision, as `config run` and `config status` compare them.
import { createHash } from "node:crypto";
import type { Client, RangeOptions } from "@raftkv/client";
import { textOf } from "../output/output.js";
import { readStored } from "./stored.js";
import type { Stored, StoredKey } from "./stored.js";

export interface Settings {
  /** The revision at which they were read. */
  readonly revision: number;
  /** The last revision that has written one of them. */
  readonly writtenAt: number;
  /** The values by their names below the prefix, in order. */
  readonly values: ReadonlyMap<string, string>;
  /** Equal settings have equal digests, whichever revisions have written them. */
  readonly digest: string;
  readonly stored: Stored;
}

export async function readSettings(
  client: Client,
  prefix: string,
  options: Pick<RangeOptions, "revision" | "consistency" | "signal"> = {},
): Promise<Settings> {
  return settingsIn(await readStored(client, Buffer.from(prefix), options), prefix);
}

export function settingsIn(
  stored: Stored,
  prefix: string,
  kinds: readonly StoredKey["kind"][] = ["setting"],
): Settings {
  const values = new Map<string, string>();
  let writtenAt = 0;
  for (const { kind, kv } of stored.keys.values()) {
    const key = textOf(kv.key);
    const value = textOf(kv.value);
    if (!kinds.includes(kind) || key === null || value === null) continue;
    values.set(key.slice(prefix.length), value);
    writtenAt = Math.max(writtenAt, kv.modRevision);
  }
  const hash = createHash("sha256").update(JSON.stringify([...values]));
  return { revision: stored.revision, writtenAt, values, digest: hash.digest("hex").slice(0, 12), stored };
}
