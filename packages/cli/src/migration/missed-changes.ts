import { Lease } from "@raftkv/etcd";
import type { Id, KeyValue } from "@raftkv/etcd";
import { CliError, EXIT, counted } from "@raftkv/base/command";
import { quoted } from "../export/naming.js";
import type { Pair } from "./copy.js";
import type { Link } from "./link.js";

/** Counts the source's changes since the revision that was copied. An expiry harms nobody, because the copy expires too. */
export interface MissedChanges {
  readonly written: number;
  /** The first key that was put or deleted, or null. */
  readonly example: Buffer | null;
  readonly expired: number;
}

export const NOTHING_MISSED: MissedChanges = { written: 0, example: null, expired: 0 };

/**
 * @param pairs each key as the source has it now, and as it was copied at the source's revision `since`.
 * @param isDue returns whether the key's own time to live has run out.
 */
export async function missedChanges(
  source: Link,
  pairs: AsyncIterable<Pair>,
  since: number,
  isDue: (key: Buffer) => boolean = () => false,
): Promise<MissedChanges> {
  const hasEnded = new Map<Id, boolean>();
  const hasExpired = async ({ key, lease: ID }: KeyValue): Promise<boolean> => {
    if (ID === 0 || isDue(key)) return isDue(key);
    if (!hasEnded.has(ID))
      hasEnded.set(ID, (await source.call(Lease.LeaseTimeToLive, { ID })).grantedTTL === 0);
    return hasEnded.get(ID) === true;
  };
  const missed = { ...NOTHING_MISSED };
  for await (const [now, copied] of pairs) {
    if (now !== undefined && now.mod_revision <= since) continue;
    if (now === undefined && copied !== undefined && (await hasExpired(copied))) missed.expired += 1;
    else {
      missed.written += 1;
      missed.example ??= (now ?? copied)?.key ?? null;
    }
  }
  return missed;
}

export function expiryNote({ expired }: MissedChanges, source: string): string {
  return `${counted(expired, "key")} expired in ${source} after the copy, and will soon expire on the other side too`;
}

/** @throws {CliError} SIDES_DIFFER, if the other side lacks a write. `advice` says how to bring it over. */
export function refuseMissedWrites(
  { example, written }: MissedChanges,
  source: string,
  advice: string,
): void {
  if (example === null) return;
  const what = `${counted(written, "key")}, such as ${quoted(example)}`;
  throw new CliError(
    "SIDES_DIFFER",
    EXIT.refused,
    `${source} has changed ${what}, after the copy, and the other side lacks those changes: ${advice}`,
  );
}
