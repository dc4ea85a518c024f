// Loads the rows of the Keys view. Each call to the node does bounded work, so a page may take several calls.
import { useRef, useState } from "preact/hooks";
import type { Row } from "../../src/calls/key-lists.js";
import { call, steps, useLoad } from "../parts/calls.js";

/** This many rows fill a large screen. Each row that is a large folder costs the node a seek. */
const PAGE_ROWS = 30;
/** The most keys that the page scans for one search or one folder's count, unless the user asks for more. */
const AUTO_SCAN_MAX = { searched: 1_000_000, counted: 50_000 };

interface Place {
  readonly prefix: string;
  readonly from: string;
  /** The text to search for, or "" to browse. */
  readonly text: string;
}

const EMPTY = {
  rows: [] as readonly Row[],
  next: null as string | null,
  may: { create: false, remove: false },
  searched: 0,
  isDone: false,
};

/** Fills one page step by step, and then counts its folders. `countAll` lifts the limit on one folder's count. */
export function useListing(place: Place) {
  const [, redraw] = useState({});
  const loading = useRef<AbortSignal | undefined>(undefined);
  const { data = EMPTY, error } = useLoad<typeof EMPTY>(place, async (signal, _, show) => {
    let listing = EMPTY;
    loading.current = signal;
    const take = (from: string) =>
      call(
        place.text === "" ? "browse" : "search",
        { ...place, from, limit: PAGE_ROWS - listing.rows.length },
        signal,
      );
    for await (const step of steps(place.from, take)) {
      const [rows, searched] = [[...listing.rows, ...step.rows], listing.searched + step.searched];
      const isDone = step.next === null || rows.length >= PAGE_ROWS || searched >= AUTO_SCAN_MAX.searched;
      show((listing = { ...step, rows, searched, isDone }));
      if (isDone) break;
    }
    for (const row of listing.rows) await countOn(row, AUTO_SCAN_MAX.counted, signal, () => show(listing));
    return listing;
  });
  // After a failure, the row still offers to go on.
  const countAll = (row: Row): void =>
    void countOn(row, Infinity, loading.current, () => redraw({})).catch(() => undefined);
  return { ...data, error, countAll };
}

async function countOn(
  row: Row,
  max: number,
  signal: AbortSignal | undefined,
  show: () => void,
): Promise<void> {
  while (row.kind === "folder" && row.next !== null && row.count < max) {
    const from = row.next;
    const step = await call("count", { prefix: row.key, from, revision: 0 }, signal);
    // Another count of this row may have taken the same step.
    if (row.next === from) [row.count, row.next] = [row.count + step.count, step.next];
    show();
  }
}
