import type { RangeResult } from "@raftkv/client";
import { keyValueJson } from "../../output/key-value-text.js";
import { sayChunk } from "../../output/output.js";
import type { Output } from "../../output/output.js";

/**
 * Writes a range as one JSON object, `{"revision":7,"entries":[…],"more":false}`, a page at a time and as fast as somebody reads it:
 * all of it may be larger than memory, and than any string can be. Of a range that cannot be read at all nothing is written.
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
