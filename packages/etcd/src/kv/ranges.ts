import type { KeyValue as Entry } from "@raftkv/store";
import type { ResolvedNodeOptions } from "@raftkv/node";
import type { KeyRange } from "@raftkv/protocol";
import { nextTurn } from "@raftkv/protocol/timers";
import type { Caller } from "../api/caller.js";
import { ownError, refuse } from "../wire/errors.js";
import type { Call } from "../calls/call.js";
import { STATUS } from "../wire/status.js";
import { LeaseIds } from "../api/lease-ids.js";
import { RangeResponse, SORT_ORDER, SORT_TARGET, encode } from "../wire/index.js";
import type { RangeRequest } from "../wire/index.js";
import { ResponseMemory } from "./response-memory.js";
import type { Reservation } from "./response-memory.js";
import { encodeList } from "./encode-list.js";
import { rangeOf, toKeyValue } from "./keys.js";
import type { ReadRange } from "./large-answers.js";
import { RangeScan, bytesOf } from "./range-scan.js";
import type { ScanQuery } from "./range-scan.js";
import { boundsOf, clamped, comparatorOf, hasBounds, sortsFirstKeysOnly } from "./selection.js";
import { sendPieces } from "./send-pieces.js";
import { SortedRuns } from "./sorted-runs.js";

const COUNTS_MAX = 1_024;
const BOUNDS_BYTES_MAX = 2_048;

/** The approximate memory overhead of an entry object, excluding its key and value. */
const ENTRY_BYTES = 256;
const PIECE_BYTES = 1024 * 1024;

/** Thrown when memory is short after a range's first page. The page is discarded, and the read restarts later. */
const NO_MEMORY = new Error("there is no room for another large answer");

interface Job {
  readonly caller: Caller;
  readonly request: RangeRequest;
  readonly range: KeyRange;
  readonly scan: RangeScan;
  readonly reservation: Reservation;
  readonly pieces: Uint8Array[];
  /** The memory used by the earlier ranges of the same response. */
  readonly bytesBefore: number;
  /**
   * False until the first page has been read. While this is false, a job that is short of memory discards its page and
   * starts over later. Once this is true, the job keeps its pages while it waits for memory.
   */
  isAdmitted: boolean;
}

interface Totals {
  readonly more: boolean;
  /** The number of keys in the range, ignoring the limit and the revision filters. */
  readonly count: number;
}

export class Ranges {
  readonly #counts = new RangeCounts();
  readonly #memory: ResponseMemory;
  readonly #bytesMax: number;

  constructor(options: ResolvedNodeOptions) {
    this.#memory = new ResponseMemory(options.etcdResponseBytes);
    this.#bytesMax = options.etcdResponseBytes;
  }

  async answer(caller: Caller, request: RangeRequest, call: Call<RangeResponse>): Promise<void> {
    const scan = await RangeScan.begin(
      caller,
      rangeOf(request),
      !request.serializable,
      clamped(request.revision),
    );
    const reservation = this.#memory.reserve();
    try {
      const pieces = [encode(RangeResponse, { header: caller.member.header(scan.latestRevision) })];
      try {
        const range = rangeOf(request);
        const job = { caller, request, scan, reservation, pieces, bytesBefore: 0, isAdmitted: false };
        if (range !== null) pieces.push(encode(RangeResponse, await this.#readInTurn({ ...job, range })));
      } finally {
        scan.release();
      }
      this.#memory.finish(reservation);
      await sendPieces(caller, call, pieces);
    } finally {
      this.#memory.release(reservation);
    }
  }

  /** Sends a response that `make` assembles from several ranges, each at a revision that this member has applied. */
  async answerFromRanges(
    caller: Caller,
    call: Call<unknown>,
    make: (read: ReadRange) => Promise<Uint8Array[]>,
  ): Promise<void> {
    const reservation = this.#memory.reserve();
    try {
      const all = await make(async (request) => {
        const range = rangeOf(request);
        if (range === null) return [];
        const scan = await RangeScan.begin(caller, range, false, request.revision);
        const pieces: Uint8Array[] = [];
        const job = { caller, request, range, scan, reservation, pieces };
        try {
          const bytesBefore = reservation.bytes;
          const totals = await this.#readInTurn({ ...job, bytesBefore, isAdmitted: false });
          return [...pieces, encode(RangeResponse, totals)];
        } finally {
          scan.release();
        }
      });
      this.#memory.finish(reservation);
      await sendPieces(caller, call, all);
    } finally {
      this.#memory.release(reservation);
    }
  }

  async #readInTurn(job: Job): Promise<Totals> {
    const { length } = job.pieces;
    try {
      return await this.#read(job);
    } catch (error) {
      if (error !== NO_MEMORY) throw error;
    }
    job.pieces.length = length;
    await this.#grow(job, 0, false);
    return this.#read(job);
  }

  async #read(job: Job): Promise<Totals> {
    const { range, request, scan } = job;
    if (request.count_only) return { more: false, count: await this.#count(scan, range) };
    return request.sort_target === SORT_TARGET.KEY ? this.#inKeyOrder(job) : this.#sorted(job);
  }

  async #inKeyOrder(job: Job): Promise<Totals> {
    const { caller, pieces, range, request, scan } = job;
    const ids = new LeaseIds(caller.member);
    const query: ScanQuery = {
      ...filterOf(request),
      order: request.sort_order === SORT_ORDER.DESCEND ? "descending" : "ascending",
      keysOnly: request.keys_only,
      limit: clamped(request.limit) || Infinity,
    };
    let given = 0;
    let bytes = 0;
    const rest = await scan.each(range, query, async (entries, isLast) => {
      const piece = encodeList(entries, ids);
      pieces.push(piece);
      given += entries.length;
      bytes += piece.length;
      await this.#grow(job, bytes, isLast);
    });
    const more = rest !== null;
    if (hasBounds(request)) return { more, count: await this.#count(scan, range) };
    if (rest === null) return { more, count: given };
    const count = this.#counts.get(range, scan.revision) ?? given + (await scan.count(rest));
    this.#counts.set(rest, scan.revision, count - given);
    return { more, count };
  }

  async #sorted(job: Job): Promise<Totals> {
    const { range, request, scan } = job;
    const limit = clamped(request.limit) || Infinity;
    const query: ScanQuery = {
      ...filterOf(request),
      keysOnly: request.keys_only && request.sort_target !== SORT_TARGET.VALUE,
      limit: sortsFirstKeysOnly(request) ? limit + 1 : Infinity,
    };
    const runs = new SortedRuns(comparatorOf(request), limit);
    let seen = 0;
    let seenBytes = 0;
    const rest = await scan.each(range, query, async (entries, isLast) => {
      seen += entries.length;
      seenBytes += bytesOf(entries) + entries.length * ENTRY_BYTES;
      await runs.add(entries.toArray());
      await this.#grow(job, Math.ceil((seenBytes * runs.size) / Math.max(seen, 1)), isLast);
    });
    await encodeInTurns(job, await runs.finish());
    const sawAll = rest === null && !hasBounds(request);
    return { more: seen > limit, count: sawAll ? seen : await this.#count(scan, range) };
  }

  async #count(scan: RangeScan, range: KeyRange): Promise<number> {
    const count = this.#counts.get(range, scan.revision) ?? (await scan.count(range));
    this.#counts.set(range, scan.revision, count);
    return count;
  }

  /** Records that this range now uses `ownBytes`, and waits until there is memory for its next page. */
  async #grow(job: Job, ownBytes: number, isLast: boolean): Promise<void> {
    const { bytesBefore, caller, isAdmitted, reservation } = job;
    const bytes = bytesBefore + ownBytes;
    job.isAdmitted = true;
    if (bytes > this.#bytesMax) tooLarge(this.#bytesMax);
    this.#memory.resize(reservation, bytes);
    if ((isLast && bytesBefore === 0) || this.#memory.mayGrow(reservation)) return;
    if (!isAdmitted) throw NO_MEMORY;
    await caller.wait<void>((resolve) => {
      reservation.proceed = resolve;
    });
  }
}

function tooLarge(bytesMax: number): never {
  const text = `the response exceeds ${bytesMax} bytes: read the range in pages, or raise --etcd-response-bytes`;
  return refuse(ownError(STATUS.resourceExhausted, text));
}

/** Returns the revision filters for the store, which expects an unset bound to be omitted rather than 0. */
function filterOf(request: RangeRequest): ScanQuery {
  if (!hasBounds(request)) return {};
  return Object.fromEntries(Object.entries(boundsOf(request)).filter(([, bound]) => bound !== 0));
}

async function encodeInTurns({ caller, pieces, request }: Job, entries: readonly Entry[]): Promise<void> {
  const ids = new LeaseIds(caller.member);
  for (let at = 0; at < entries.length;) {
    if (at > 0) await nextTurn();
    const kvs = [];
    for (let bytes = 0; bytes < PIECE_BYTES && at < entries.length; at += 1) {
      const entry = entries[at] as Entry;
      kvs.push(toKeyValue(entry, ids, request.keys_only));
      bytes += entry.key.length + entry.value.length + ENTRY_BYTES;
    }
    pieces.push(encode(RangeResponse, { kvs }));
  }
}

/**
 * Caches the number of keys in a range at a given revision. etcd returns this count with every page, and Kubernetes
 * relies on it. Serving a page also caches the count of the rest of the range, which the client requests next. A
 * paginated list therefore counts the keys only once.
 */
class RangeCounts {
  readonly #counts = new Map<string, number>();

  get(range: KeyRange, revision: number): number | null {
    return this.#counts.get(nameOf(range, revision)) ?? null;
  }

  set(range: KeyRange, revision: number, count: number): void {
    if (range.start.length + (range.end?.length ?? 0) > BOUNDS_BYTES_MAX) return;
    this.#counts.set(nameOf(range, revision), count);
    const [oldest = ""] = this.#counts.keys();
    if (this.#counts.size > COUNTS_MAX) this.#counts.delete(oldest);
  }
}

function nameOf({ end, start }: KeyRange, revision: number): string {
  const bounds = Buffer.concat(end === null ? [start] : [start, end]).toString("latin1");
  return `${revision} ${start.length} ${bounds}`;
}
