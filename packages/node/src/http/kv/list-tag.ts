// A list's entity tag is the number of its keys and the revision of the newest. A put raises the revision, and a
// deletion lowers the number, so the two identify the contents on every member, whatever is written elsewhere.
import { singleKey } from "@raftkv/base";
import type { KeyRange } from "@raftkv/protocol";
import type { HeldRevision, KeyValue } from "@raftkv/store";

const STEP = { limit: 10_000, maxBytes: 1024 * 1024, keysOnly: true };

/**
 * Returns the tag of the whole range, so that a change on a later page is noticed too, or null if the range has more
 * than `keysMax` keys. The tag is weak, because the body also names the cluster's revision.
 */
export async function listTag(
  held: HeldRevision,
  { end }: KeyRange,
  firstPage: { readonly entries: readonly KeyValue[]; readonly more: boolean },
  keysMax: number,
): Promise<string | null> {
  let count = 0;
  let newest = 0;
  for (let page = firstPage; ;) {
    count += page.entries.length;
    for (const { modRevision } of page.entries) newest = Math.max(newest, modRevision);
    const last = page.entries.at(-1);
    if (!page.more || last === undefined) return `W/"${count}-${newest}"`;
    if (count >= keysMax) return null;
    const range = { start: singleKey(last.key).end as Uint8Array, end };
    page = await held.range({ ...STEP, range, limit: Math.min(STEP.limit, keysMax - count) });
  }
}

/** Compares weakly, and without the quotes, which shells remove. */
export function namesTag(ifNoneMatch: string, tag: string): boolean {
  const bare = (text: string): string => text.replaceAll(/W\/|["\s]/g, "");
  return bare(ifNoneMatch).split(",").includes(bare(tag));
}
