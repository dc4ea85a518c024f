import type { ChunkSource } from "./chunk-source.js";
import type { StreamRecord } from "../model/records.js";

/**
 * Yields non-empty pages of records, from the newest requested record down to the oldest retained one. Records are
 * stored in chunks, one key per append. A "view" is the stream's current state, with the start of a sought chunk.
 */
export async function* backwardPages(
  source: ChunkSource,
): AsyncGenerator<readonly StreamRecord[], void, undefined> {
  const span = await spanOf(source);
  // The read also stops at the caller's `end`, which is exclusive, and after `limit` records.
  const lowest = Math.max(0, span.from, source.plan.endSeq + 1, span.to - source.plan.limit);
  /** All records from this sequence number on have been yielded. */
  let to = span.to;
  for (;;) {
    const view = await source.fetchView({ by: "seq", at: lowest });
    const from = Math.max(lowest, view.stream.first);
    if (to <= from) return;
    for await (const chunks of source.pages(view, view.chunk, to)) {
      const page: StreamRecord[] = [];
      // The records of a page are consecutive, because trimming removes only the oldest chunks. Subtracting their
      // number from `to` therefore gives the sequence number of the oldest record in the page.
      for (const kv of chunks)
        for (const record of source.recordsOf(kv).reverse())
          if (record.seq >= from && record.seq < to) page.push(record);
      to -= page.length;
      source.progressed();
      if (page.length > 0) yield page;
    }
    if (to <= from) return;
    // The pages ended early, as when a node lags or records were trimmed meanwhile, so a new view is fetched.
    await source.pause();
  }
}

/** Returns the sequence numbers [from, to) that the plan's `from` option selects. */
async function spanOf(source: ChunkSource): Promise<{ readonly from: number; readonly to: number }> {
  const start = source.plan.from;
  const { chunk, stream } = await source.fetchView(
    start?.by === "timestampMs" ? { by: "time", at: start.at + 1 } : null,
  );
  if (start === null) return { from: 0, to: stream.next };
  switch (start.by) {
    case "first":
      return { from: 0, to: Math.min(stream.next, stream.first + 1) };
    case "seq":
      return { from: 0, to: Math.min(stream.next, start.at + 1) };
    case "timestampMs":
      // `chunk` is the first record after that time, because the view was sought one millisecond later.
      return { from: 0, to: chunk };
    case "last":
      return { from: stream.next - start.at, to: stream.next };
  }
}
