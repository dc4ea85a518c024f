// Each of these calls takes one bounded step through the keys under a prefix, and returns where to continue.
// A "place" argument is a prefix or a cursor. The calls need only a login, since `Scan` skips unreadable keys.
import { dueTimeOf } from "@raftkv/fsm";
import { shownLease } from "@raftkv/protocol";
import { prefixRange } from "@raftkv/base";
import { byteString, defineRead } from "../call.js";
import { Scan } from "../scan.js";
import type { View } from "../console-user.js";

const SLASH = 0x2f;
const ROWS_MAX = 200;
const PREVIEW_BYTES = 120;
/** Browsing skips the rest of a folder after one batch, so the batch is small. */
const BATCH = { browsing: 32, scanning: 2_048 };
const SPAN = { prefix: "place", from: "place" } as const;

export type Row =
  | { readonly kind: "key"; readonly key: string; readonly preview: string; readonly bytes: number }
  /** `count` covers the keys before `next`. If `next` is null, it covers the whole folder. */
  | { readonly kind: "folder"; readonly key: string; count: number; next: string | null };

/** Lists the keys and folders directly under a prefix. A folder is a longer prefix that ends at the next slash. */
const browse = defineRead({ ...SPAN, limit: "count" }, async (view, { from, limit, prefix }) => {
  const scan = new Scan(view, { prefix, from, batch: BATCH.browsing });
  const may = rightsUnder(view, prefix);
  const rows: Row[] = [];
  for await (const entries of scan.batches()) {
    for (const { key } of entries) {
      const slash = key.indexOf(SLASH, prefix.length);
      const isInFolder = slash !== -1;
      const name = byteString(isInFolder ? key.subarray(0, slash + 1) : key);
      const lastRow = rows.at(-1);
      if (lastRow?.kind === "folder" && lastRow.key === name) {
        lastRow.count += 1;
        continue;
      }
      if (isFull(rows, limit, scan)) return { may, rows, searched: 0, next: name };
      rows.push(isInFolder ? { kind: "folder", key: name, count: 1, next: null } : keyRow(view, key));
    }
    skipRestOfFolder(scan, rows.at(-1));
  }
  return { may, rows, searched: 0, next: scan.cursor };
});

/** If a batch has ended inside a folder, the scan skips the rest of it, which the page counts with later calls. */
function skipRestOfFolder(scan: Scan, lastRow: Row | undefined): void {
  const { cursor } = scan;
  if (lastRow?.kind !== "folder" || cursor === null || !cursor.startsWith(lastRow.key)) return;
  lastRow.next = cursor;
  scan.moveTo(prefixRange(Buffer.from(lastRow.key, "latin1")).end);
}

/** Lists the keys under a prefix that contain a text, in upper or lower case. */
const search = defineRead({ ...SPAN, limit: "count", text: "text" }, async (view, given) => {
  const { from, limit, prefix, text } = given;
  const scan = new Scan(view, { prefix, from, batch: BATCH.scanning });
  const searchText = text.normalize().toLowerCase();
  const decoder = new TextDecoder();
  const may = rightsUnder(view, prefix);
  const rows: Row[] = [];
  let searched = 0;
  for await (const entries of scan.batches()) {
    for (const { key } of entries) {
      if (decoder.decode(key).normalize().toLowerCase().includes(searchText)) {
        if (isFull(rows, limit, scan)) return { may, rows, searched, next: byteString(key) };
        rows.push(keyRow(view, key));
      }
      searched += 1;
    }
  }
  return { may, rows, searched, next: scan.cursor };
});

/** `oldest` is the revision at which the oldest of the counted keys was created. */
const count = defineRead({ ...SPAN, revision: "count" }, async (view, given) => {
  const scan = new Scan(view, { ...given, batch: BATCH.scanning });
  let [keys, oldest] = [0, Number.MAX_SAFE_INTEGER];
  for await (const entries of scan.batches()) {
    keys += entries.length;
    oldest = Math.min(oldest, ...entries.map(({ createRevision }) => createRevision));
  }
  return { count: keys, oldest, revision: scan.revision, next: scan.cursor };
});

/**
 * Returns keys with their values. A key with a TTL has its expiry time in its `lease` field. That time is measured in
 * log time plus `skippedMs`, the periods in which log time stood still for lack of a leader.
 */
const exportPage = defineRead({ ...SPAN, revision: "count" }, async (view, given) => {
  const scan = new Scan(view, { ...given, batch: BATCH.scanning, withValues: true });
  // The applied log time is a little behind the leader's, so an imported key lives a little longer, never shorter.
  const elapsedMs = view.machine.logTimeMs + view.machine.calendar.skippedMs;
  const entries = [];
  for await (const batch of scan.batches()) {
    for (const { key, lease, value } of batch) {
      const dueMs = dueTimeOf(lease);
      const ttlMs = dueMs === null ? 0 : Math.max(1, dueMs - elapsedMs);
      entries.push({ key: byteString(key), value: byteString(value), lease: shownLease(lease), ttlMs });
    }
  }
  return { entries, revision: scan.revision, next: scan.cursor };
});

/**
 * Returns whether the user may create some key under the prefix, and delete all of them, so that the page offers only
 * changes that can succeed. Each change has a compare, so it needs permission to read too.
 */
function rightsUnder({ rights: { readable, writable } }: View, prefix: Buffer) {
  const range = prefixRange(prefix);
  const remove = writable.covers(range) && readable.covers(range);
  // Look for a writable part of the range that also has a readable key.
  let part = writable.firstPartOf(range);
  while (part !== null) {
    if (readable.firstPartOf(part) !== null) return { create: true, remove };
    if (part.end === null) break;
    part = writable.firstPartOf({ start: part.end, end: range.end });
  }
  return { create: false, remove };
}

/** Every step returns at least one row, so that the page always gets further. */
function isFull(rows: readonly Row[], limit: number, scan: Scan): boolean {
  return rows.length > 0 && (rows.length >= Math.min(limit, ROWS_MAX) || scan.isOverdue);
}

function keyRow({ store }: View, key: Uint8Array): Row {
  const value = store.get(key)?.value ?? Buffer.alloc(0);
  return {
    kind: "key",
    key: byteString(key),
    preview: byteString(value.subarray(0, PREVIEW_BYTES)),
    bytes: value.length,
  };
}

export const KEY_LIST_CALLS = { browse, search, count, exportPage };
