import type { RangeResult } from "@raftkv/client";
import { keyValueJson } from "../../export/key-value-text.js";
import { sayChunk } from "../../output/output.js";
import type { Output } from "../../base/context.js";

/**
 * Prints a range as one JSON object, `{"revision":7,"entries":[…],"more":false}`. It writes one page at a time with
 * backpressure, because the range may not fit in memory. Nothing is printed if the first page fails.
 */
export async function sayRangePages(
  output: Output,
  pages: AsyncIterable<RangeResult<Uint8Array>>,
): Promise<void> {
  let isBegun = false;
  let separator = "";
  let isMore = false;
  for await (const { entries, more, revision } of pages) {
    let text = isBegun ? "" : `{"revision":${revision},"entries":[`;
    for (const kv of entries) {
      text += `${separator}${JSON.stringify(keyValueJson(kv))}`;
      separator = ",";
    }
    await sayChunk(output, text);
    isBegun = true;
    isMore = more;
  }
  await sayChunk(output, `],"more":${isMore}}\n`);
}
