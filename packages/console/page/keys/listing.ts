// Loads the rows of the Keys view. Each call to the node does bounded work, so a page may take several calls.
import { useEffect, useState } from "preact/hooks";
import type { Row } from "../../src/calls/key-lists.js";
import { call, useRecovery, whileMounted } from "../parts/calls.js";
import { currentTicket } from "../parts/ticket.js";
import type { CallError } from "../parts/calls.js";

/** This many rows fill a large screen. Each row that is a large folder costs the node a seek. */
const PAGE_ROWS = 30;
/** The most keys that the page scans for one search or one folder's count, unless the user asks for more. */
const AUTO_SCAN_MAX = { searched: 1_000_000, counted: 50_000 };

export interface Place {
  readonly prefix: string;
  readonly from: string;
  /** The text to search for, or "" to browse. */
  readonly text: string;
}

export interface Listing {
  readonly rows: readonly Row[];
  readonly next: string | null;
  readonly may: { readonly create: boolean; readonly remove: boolean };
  readonly searched: number;
  readonly isDone: boolean;
  readonly error: CallError | null;
}

const EMPTY: Listing = {
  rows: [],
  next: null,
  may: { create: false, remove: false },
  searched: 0,
  isDone: false,
  error: null,
};

/** Fills one page step by step, and then counts its folders. A new `round` loads the same page again. */
export function useListing(place: Place, round: number) {
  const id = JSON.stringify(place);
  const [state, setState] = useState({ id, listing: EMPTY });
  const [counter, setCounter] = useState<((row: Row) => void) | null>(null);
  const [retries, setRetries] = useState(0);
  useRecovery(state.id === id ? state.listing.error : null, () => setRetries((count) => count + 1));
  useEffect(
    () =>
      whileMounted(async (signal) => {
        let listing = EMPTY;
        const show = (change: Partial<Listing>): void => {
          listing = { ...listing, ...change };
          if (!signal.aborted) setState({ id, listing });
        };
        // The rows of an earlier round stay in view.
        const fail = (error: unknown): void => {
          const failure = { error: error as CallError, isDone: true };
          if (!signal.aborted)
            setState((old) => ({ id, listing: { ...(old.id === id ? old.listing : EMPTY), ...failure } }));
        };
        const counting = new Set<Row>();
        const countOn = async (row: Row, max: number): Promise<void> => {
          if (row.kind !== "folder" || counting.has(row)) return;
          counting.add(row);
          while (row.next !== null && row.count < max) {
            const step = await call("count", { prefix: row.key, from: row.next, revision: 0 }, signal);
            [row.count, row.next] = [row.count + step.count, step.next];
            show({});
          }
          counting.delete(row);
        };
        setCounter(() => (row: Row) => void countOn(row, Infinity).catch(fail));
        try {
          for (let from: string | null = place.from; from !== null && !listing.isDone; from = listing.next) {
            const given = { ...place, from, limit: PAGE_ROWS - listing.rows.length };
            const step =
              place.text === ""
                ? { ...(await call("browse", given, signal)), searched: 0 }
                : await call("search", given, signal);
            const [rows, searched] = [[...listing.rows, ...step.rows], listing.searched + step.searched];
            const isDone =
              step.next === null || rows.length >= PAGE_ROWS || searched >= AUTO_SCAN_MAX.searched;
            show({ rows, searched, next: step.next, may: step.may, isDone });
          }
          for (const row of listing.rows) await countOn(row, AUTO_SCAN_MAX.counted);
        } catch (error) {
          fail(error);
        }
      }),
    [id, round, retries, currentTicket()],
  );
  return { ...(state.id === id ? state.listing : EMPTY), countAll: (row: Row) => counter?.(row) };
}
