// A response is built from "pieces": encoded parts of a `RangeResponse`, which protobuf merges when they are joined. A
// `RangeScan` pins the revision that is read, and a `RangeAnswer` accounts for the pieces' memory. Both must be
// released. `rangeOf` returns null for an empty range, and `hasBounds` tells whether a request filters by revision.
import type { NodeOptions } from "@raftkv/node";
import { answerMemoryBytes } from "@raftkv/node";
import type { Caller } from "../api/caller.js";
import { LeaseIds } from "../api/lease-ids.js";
import type { Call } from "../calls/call.js";
import { NO_BYTES, RangeResponse, SORT_ORDER, SORT_TARGET, encode } from "../wire/index.js";
import type { RangeRequest, RangeStreamResponse } from "../wire/index.js";
import { ResponseMemory } from "./response-memory.js";
import { deferredList, encodeList, encodeParts } from "./encode-list.js";
import { rangeOf } from "./keys.js";
import type { ReadRange } from "./large-answers.js";
import { RangeAnswer } from "./range-answer.js";
import { RangeScan } from "./range-scan.js";
import type { ScanQuery, TakePage } from "./range-scan.js";
import { clamped, filterOf, hasBounds } from "./selection.js";
import { drained, isInMemory, sendPieces } from "./send-pieces.js";
import type { Piece } from "./send-pieces.js";
import { addSorted } from "./sorted-range.js";
import type { RangeJob } from "./sorted-range.js";

interface Totals {
  readonly more: boolean;
  /** The number of keys in the range, ignoring the limit and the revision filters. */
  readonly count: number;
}

/** Serves range reads of more than one key. It reads them in pages at one revision, within a shared memory limit. */
export class Ranges {
  readonly #memory: ResponseMemory;

  constructor(options: NodeOptions) {
    this.#memory = new ResponseMemory(options.etcdResponseBytes, answerMemoryBytes(options.memoryBytes));
  }

  async answer(caller: Caller, request: RangeRequest, call: Call<RangeResponse>): Promise<void> {
    const range = rangeOf(request);
    const scan = await RangeScan.begin(caller, range, !request.serializable, clamped(request.revision));
    if (range === null) scan.release();
    await this.#send(caller, call, async (answer) => [
      encode(RangeResponse, { header: caller.member.header(scan.latestRevision) }),
      ...(range === null ? [] : await this.#piecesOf({ request, range, scan, answer })),
    ]);
  }

  /**
   * Sends each page as a response of its own, as fast as the client reads. As in etcd, the response with the last key
   * also has the header and the totals, because Kubernetes reads no further once its limit is filled.
   */
  async stream(caller: Caller, request: RangeRequest, call: Call<RangeStreamResponse>): Promise<void> {
    const range = rangeOf(request);
    const scan = await RangeScan.begin(caller, range, !request.serializable, clamped(request.revision));
    let lastPage: Uint8Array = NO_BYTES;
    const send = async (page: Uint8Array, isLast: boolean): Promise<void> => {
      if (isLast) lastPage = page;
      else if (!call.send({ range_response: page })) await drained(caller, call);
    };
    let totals: Uint8Array = NO_BYTES;
    let answer: RangeAnswer | undefined;
    try {
      if (range !== null && request.sort_target === SORT_TARGET.KEY && !request.count_only) {
        const ids = new LeaseIds(caller.member);
        const take: TakePage = (entries, isLast) => send(encodeList(entries, ids), isLast);
        totals = encode(RangeResponse, await this.#inKeyOrder({ range, request, scan }, take));
      } else if (range !== null) {
        // A sort or a count must see the whole range before anything can be sent.
        answer = new RangeAnswer(caller, this.#memory);
        const pieces = await this.#piecesOf({ request, range, scan, answer });
        answer.finish();
        totals = pieces.pop() as Uint8Array;
        for (const piece of pieces)
          await send(isInMemory(piece) ? piece : Buffer.concat(await piece.read()), piece === pieces.at(-1));
      }
    } finally {
      answer?.release();
      scan.release();
    }
    const header = encode(RangeResponse, { header: caller.member.header(scan.latestRevision) });
    call.reply({ range_response: Buffer.concat([header, lastPage, totals]) });
  }

  /** Sends a response that `make` assembles from several ranges, each at a revision that this member has applied. */
  answerFromRanges(
    caller: Caller,
    call: Call<unknown>,
    make: (read: ReadRange) => Promise<Piece[]>,
  ): Promise<void> {
    return this.#send(caller, call, (answer) =>
      make(async (request) => {
        const range = rangeOf(request);
        if (range === null) return [];
        const scan = await RangeScan.begin(caller, range, false, request.revision);
        return this.#piecesOf({ request, range, scan, answer });
      }),
    );
  }

  async #send(
    caller: Caller,
    call: Call<unknown>,
    make: (answer: RangeAnswer) => Promise<Piece[]>,
  ): Promise<void> {
    const answer = new RangeAnswer(caller, this.#memory);
    try {
      const pieces = await make(answer);
      answer.finish();
      await sendPieces(caller, call, pieces);
    } finally {
      answer.release();
    }
  }

  /**
   * Reads a range into pieces. The last piece holds the `Totals`, and is always in memory. `job.answer` takes over the
   * duty to release `job.scan`.
   */
  #piecesOf(job: RangeJob): Promise<Piece[]> {
    return job.answer.collect(job.scan, async () => encode(RangeResponse, await this.#read(job)));
  }

  /** Adds the entries to `job.answer`. Each page comes with a function that rereads it, in case memory is short. */
  async #read(job: RangeJob): Promise<Totals> {
    const { answer, range, request, scan } = job;
    if (request.count_only) return { more: false, count: await scan.count(range) };
    if (request.sort_target === SORT_TARGET.KEY)
      return this.#inKeyOrder(job, (entries, isLast, page) => {
        const isOnlyPage = isLast && page.range === range;
        answer.add((isOnlyPage ? encodeList : deferredList)(entries, answer.ids), async () =>
          encodeParts((await scan.page(page)).entries, answer.ids),
        );
        return answer.grow(isLast);
      });
    const { sawAll, seen } = await addSorted(job, this.#memory.keptBytesMax);
    const more = seen > (clamped(request.limit) || Infinity);
    const sawEveryKey = sawAll && !hasBounds(request);
    return { more, count: sawEveryKey ? seen : await scan.count(range) };
  }

  /** Passes the entries to `take`, page by page, until the request's limit. Then it counts the keys of the range. */
  async #inKeyOrder({ range, request, scan }: Omit<RangeJob, "answer">, take: TakePage): Promise<Totals> {
    const query: ScanQuery = {
      ...filterOf(request),
      order: request.sort_order === SORT_ORDER.DESCEND ? "descending" : "ascending",
      keysOnly: request.keys_only,
      limit: clamped(request.limit) || Infinity,
    };
    let takenCount = 0;
    const unreadRange = await scan.each(range, query, (entries, isLast, page) => {
      takenCount += entries.length;
      return take(entries, isLast, page);
    });
    const more = unreadRange !== null;
    // The count includes the keys that the revision filters exclude, so `takenCount` is of no use with filters.
    if (hasBounds(request)) return { more, count: await scan.count(range) };
    if (unreadRange === null) return { more, count: takenCount };
    const count = await scan.count(range);
    // A client that lists in pages asks for `unreadRange` next, so a list counts the keys only once.
    scan.keepCount(unreadRange, count - takenCount);
    return { more, count };
  }
}
