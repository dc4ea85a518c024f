// A chunk is a key that holds consecutive records. `fill(stream, from, to, size)` appends the records [from, to) in
// chunks of `size`. The chunk that begins with record N has the time 1000 + N. A record's body is its sequence number,
// which `checkedSeq` verifies, so reading a record that `fill` has marked with "new " fails the test.
// `seqs` reads a stream and returns the sequence numbers. `swept` waits until all its chunks are deleted.
import type { Stream, StreamReadOptions, StreamRecord } from "@raftkv/client";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { failure } from "../support/help.js";
import {
  all,
  checkedSeq,
  fill,
  numbered,
  numbers,
  realCluster,
  recreate,
  seqs,
  swept,
} from "../support/real-cluster.js";

/** Starts a read that the test advances with `upTo`. `seen` lists the sequence numbers so far. */
function stepped(stream: Stream, options: StreamReadOptions) {
  const records: AsyncIterator<StreamRecord, void> = stream.read(options)[Symbol.asyncIterator]();
  const seen: number[] = [];
  /** Reads up to and including the record `last`, or to the end. */
  const upTo = async (last: number): Promise<number[]> => {
    while (seen.at(-1) !== last) {
      const { value } = await records.next();
      if (value === undefined) break;
      seen.push(checkedSeq(value));
    }
    return seen;
  };
  return { seen, upTo, close: () => records.return?.() };
}

/** Read options, and whether they let a record through. `sign` is 1 in ascending order, and -1 in descending order. */
interface Bound {
  readonly options: StreamReadOptions;
  readonly admits: (seq: number, sign: number) => boolean;
}

// The bounds below are for the records [0, 20) in chunks of three, of which the first four are trimmed.
const FIRST = 4;
const NEXT = 20;
const timeOf = (seq: number): number => 1000 + seq - (seq % 3);

const fromSeq = (at: number): Bound => ({
  options: { from: { seq: at } },
  admits: (seq, sign) => sign * (seq - at) >= 0,
});
const fromTime = (timestampMs: number): Bound => ({
  options: { from: { timestampMs } },
  admits: (seq, sign) => sign * (timeOf(seq) - timestampMs) >= 0,
});
const fromLast = (last: number): Bound => ({
  options: { from: { last } },
  admits: (seq) => seq >= NEXT - last,
});

const STARTS: readonly Bound[] = [
  { options: {}, admits: () => true },
  { options: { from: "first" }, admits: fromSeq(FIRST).admits },
  ...[4, 8, 9, 19, 25].map(fromSeq),
  ...[0, 2, 100].map(fromLast),
  ...[0, 1009, 1010, 2000].map(fromTime),
];
const ENDS: readonly Bound[] = [
  { options: {}, admits: () => true },
  { options: { limit: 4 }, admits: () => true },
  { options: { end: { seq: 13 } }, admits: (seq, sign) => sign * (seq - 13) < 0 },
  { options: { end: { timestampMs: 1012 } }, admits: (seq, sign) => sign * (timeOf(seq) - 1012) < 0 },
];

async function expectBetween(
  stream: Stream<string>,
  start: Bound,
  end: Bound,
  order: "ascending" | "descending",
) {
  const sign = order === "ascending" ? 1 : -1;
  const ordered = order === "ascending" ? numbers(FIRST, NEXT) : numbers(FIRST, NEXT).toReversed();
  const admitted = ordered.filter((seq) => start.admits(seq, sign) && end.admits(seq, sign));
  const options = { ...start.options, ...end.options, order };
  expect(await seqs(stream, options), JSON.stringify(options)).to.deep.equal(
    admitted.slice(0, options.limit),
  );
}

describe("against a real node with pages of two chunks", () => {
  const real = realCluster({ nodes: 1, settings: { maxRangeEntries: 2 } });

  /**
   * Appends the records 0 and 1, and returns a following read that has seen both. The second came through its watch,
   * which pauses at any backlog.
   */
  async function watching(stream: Stream, options: StreamReadOptions = {}) {
    await fill(stream, 0, 1, 1);
    const follower = stepped(stream, { follow: true, maxQueuedBytes: 1, ...options });
    await follower.upTo(0);
    await fill(stream, 1, 2, 1);
    await follower.upTo(1);
    return follower;
  }

  async function compact(): Promise<void> {
    await real.client.compact((await real.client.put("tick", "")).revision);
  }

  describe("Stream.read (C11)", () => {
    it("returns the same as filtering all records, for every start, end and order", async () => {
      const stream = real.fresh();
      await fill(stream, 0, NEXT, 3);
      await stream.trim(FIRST);
      const checks = [];
      for (const start of STARTS)
        for (const end of ENDS)
          for (const order of ["ascending", "descending"] as const)
            checks.push(expectBetween(stream, start, end, order));
      await Promise.all(checks);
      expect(await seqs(stream, { from: { seq: 8 }, maxBytes: 5 })).to.deep.equal([8, 9, 10]);
      expect(
        await seqs(stream, { from: { seq: 10 }, maxBytes: 1, consistency: "serializable" }),
      ).to.deep.equal([10]);
    });

    it("ends at the tail that it began with, and outlasts a compaction", async () => {
      const stream = real.fresh();
      await fill(stream, 0, 12, 1);
      const reader = stepped(stream, {});
      await reader.upTo(0);
      await fill(stream, 12, 13, 1);
      await compact();
      expect(await reader.upTo(Infinity)).to.deep.equal(numbers(0, 12));
    });

    it("fails with STREAM_TRIMMED if unread records are trimmed, unless skipTrimmed is set", async () => {
      const stream = real.fresh();
      await failure(seqs(stream), "STREAM_NOT_FOUND");
      await fill(stream, 0, 12, 1);
      const [strict, skipping] = [stepped(stream, {}), stepped(stream, { skipTrimmed: true })];
      await Promise.all([strict.upTo(0), skipping.upTo(0)]);
      await stream.trim(10);
      await until(
        "the chunks are gone",
        async () => (await real.client.count({ prefix: `${stream.name}\0` })) === 2,
      );
      expect((await failure(strict.upTo(11), "STREAM_TRIMMED")).nextSeq).to.equal(10);
      expect(strict.seen).to.deep.equal(numbers(0, strict.seen.length));
      expect((await skipping.upTo(Infinity)).filter((seq) => seq > 3)).to.deep.equal([10, 11]);
      await failure(seqs(stream, { from: { seq: 9 } }), "STREAM_TRIMMED");
    });

    it("never goes on in a new stream of the same name", async () => {
      const stream = real.fresh();
      await fill(stream, 0, 12, 1);
      const [forwards, backwards] = [stepped(stream, {}), stepped(stream, { order: "descending" })];
      await Promise.all([forwards.upTo(0), backwards.upTo(11)]);
      await recreate(stream);
      await fill(stream, 0, 12, 1, "new ");
      for (const reader of [forwards, backwards]) await failure(reader.upTo(Infinity), "STREAM_NOT_FOUND");
    });
  });

  describe("Stream.read with follow: true (C11)", () => {
    it("waits for the stream to exist, and for a future sequence number or timestamp", async () => {
      const stream = real.fresh();
      const starts = ["first", { seq: 5 }, { timestampMs: 1004 }] as const;
      const followers = starts.map((from) => seqs(stream, { from, follow: true, end: { seq: 8 } }));
      for (const from of [0, 2, 4]) await fill(stream, from, from + 2, 2);
      await fill(stream, 6, 10, 4);
      expect(await Promise.all(followers)).to.deep.equal([numbers(0, 8), numbers(5, 8), numbers(4, 8)]);
    });

    it("resumes at the next sequence number when its watch's revision is compacted", async () => {
      const stream = real.fresh();
      const follower = await watching(stream);
      for (const seq of numbers(2, 8)) await fill(stream, seq, seq + 1, 1);
      await compact();
      await follower.upTo(7);
      await fill(stream, 8, 9, 1);
      expect(await follower.upTo(8)).to.deep.equal(numbers(0, 9));
      await follower.close();
    });

    it("is not disturbed by a trim of all that it has read", async () => {
      const stream = real.fresh();
      const follower = await watching(stream);
      const reading = follower.upTo(3);
      await stream.trim(2);
      await swept(real.client, stream);
      await fill(stream, 2, 4, 1);
      expect(await reading).to.deep.equal([0, 1, 2, 3]);
      await follower.close();
    });

    it("fails with STREAM_NOT_FOUND when the stream is deleted", async () => {
      const stream = real.fresh();
      const follower = await watching(stream);
      await Promise.all([failure(follower.upTo(2), "STREAM_NOT_FOUND"), stream.delete()]);
    });

    it("yields no record of a recreated stream, even one with the expected sequence number", async () => {
      // Both followers expect record 2 next. One has read two records, and the other finds them trimmed.
      const [full, emptied] = [real.fresh(), real.fresh()];
      const followerOfFull = await watching(full, { maxQueuedBytes: 1e6 });
      await fill(emptied, 0, 2, 1);
      await emptied.trim(2);
      await swept(real.client, emptied);
      const followerOfEmptied = stepped(emptied, { follow: true });
      const waiting = failure(followerOfEmptied.upTo(2), "STREAM_NOT_FOUND");
      // The second follower has looked at its stream by the time that the first stream is replaced.
      for (const stream of [full, emptied]) {
        await recreate(stream, 2);
        await fill(stream, 2, 3, 1, "new ");
      }
      await waiting;
      await failure(followerOfFull.upTo(2), "STREAM_NOT_FOUND");
    });

    it("ends quietly with its client or by close(), and with the reason of its signal (C4)", async () => {
      const client = await real.connect();
      const stream = client.stream(real.fresh().name);
      await fill(stream, 0, 12, 1);
      const aborter = new AbortController();
      let received = 0;
      const follow = (options: StreamReadOptions = {}) => {
        const reading = stream.read({ follow: true, ...options });
        const run = async (): Promise<void> => {
          for await (const records of reading.batches()) received += records.length;
        };
        return { reading, ended: run() };
      };
      const toClose = follow();
      const toAbort = follow({ signal: aborter.signal });
      const toLoseClient = follow();
      const bounded = stepped(stream, {});
      await Promise.all([bounded.upTo(0), until("all have caught up", () => received === 3 * 12)]);

      toClose.reading.close();
      await toClose.ended;
      aborter.abort("enough");
      expect(await toAbort.ended.catch((reason: unknown) => reason)).to.equal("enough");
      await Promise.all([client.close(), toLoseClient.ended]);
      // A read that does not follow must not end quietly before its tail.
      await failure(bounded.upTo(Infinity), "CLOSED");
      await failure(all(stream.read({ follow: true })), "CLOSED");
    });
  });

  describe("Stream.consume (C12)", () => {
    /** Copies each record's body to another stream, which therefore shows every effect that was committed. */
    const copy = (from: Stream<string>, to: Stream<string>, options = {}) =>
      from.consume(`${from.name}/position`, (record, tx) => tx.append(to.name, [{ body: record.body }]), {
        follow: false,
        ...options,
      });

    it("commits each effect once although several consumers share the position", async () => {
      const [stream, effects] = [real.fresh(), real.fresh()];
      await fill(stream, 0, 12, 5);
      await Promise.all([1, 2, 5].map((batchSize) => copy(stream, effects, { batchSize })));
      expect(await seqs(effects)).to.deep.equal(numbers(0, 12));
    });

    it("drops the writes of a handler that throws, and begins there next time", async () => {
      const [stream, effects] = [real.fresh(), real.fresh()];
      await fill(stream, 0, 5, 5);
      const crashing = stream.consume(`${stream.name}/position`, (record, tx) => {
        tx.append(effects.name, [{ body: record.body }]);
        if (record.seq === 3) throw new Error("crash");
      });
      expect(await crashing.catch((error: unknown) => error)).to.include({ message: "crash" });
      expect(await seqs(effects)).to.deep.equal([0, 1, 2]);
      await stream.trim(3);
      await copy(stream, effects);
      expect(await seqs(effects)).to.deep.equal(numbers(0, 5));
    });

    it("restarts in a new stream of the same name, and accepts a position that was written by hand", async () => {
      const [stream, effects] = [real.fresh(), real.fresh()];
      await fill(stream, 0, 2, 1);
      await copy(stream, effects);
      await recreate(stream);
      await stream.append(numbered(2, 5));
      await copy(stream, effects);
      await stream.append([{ body: "skipped" }, { body: "5" }]);
      await real.client.put(`${stream.name}/position`, "4\n");
      await copy(stream, effects);
      expect(await seqs(effects)).to.deep.equal(numbers(0, 6));
      await real.client.put(`${stream.name}/position`, "four");
      await failure(copy(stream, effects), "NOT_A_NUMBER");
    });
  });
});
