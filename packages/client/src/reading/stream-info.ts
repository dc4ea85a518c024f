import type { StreamInfo as WireInfo, StreamListReply } from "@raftkv/protocol";
import { unknownFields } from "@raftkv/protocol/options";
import { invalid } from "../base/invalid.js";
import { toBytes } from "../base/bytes.js";
import type { Bytes } from "../base/bytes.js";
import { streamListCall } from "../calls/stream-calls.js";
import { keyFromReply } from "../model/key-value.js";
import { isLinearizable, toCount } from "../options/options.js";
import type { StreamContext } from "./stream-context.js";
import { LIST_OPTIONS } from "../model/stream-options.js";
import type { StreamListOptions } from "../model/stream-options.js";

/** A stream's state and settings. A setting of 0 means no limit. */
export interface StreamInfo<K extends Bytes = Bytes> extends Omit<WireInfo, "name" | "fence"> {
  /** The name, as a string if the request used a string. */
  readonly name: K;
  /** The fencing token, or null if none is set. */
  readonly fence: string | null;
}

export function infoFromReply(info: WireInfo, asText: boolean): StreamInfo {
  const fence = info.fence.length === 0 ? null : Buffer.from(info.fence).toString();
  return { ...info, name: keyFromReply(info.name, asText), fence };
}

/** Lists streams in name order. Each page is read separately, so the list is not a snapshot. */
export async function* listStreams(
  context: StreamContext,
  selection: { readonly prefix: Bytes },
  options: StreamListOptions,
): AsyncGenerator<StreamInfo, void, undefined> {
  const given = selection as Partial<typeof selection> | null;
  if (given?.prefix === undefined)
    throw invalid("streams() takes { prefix } as its first argument and options as its second");
  for (const field of unknownFields(given, ["prefix"]))
    if (given !== options || !LIST_OPTIONS.passes(field))
      throw invalid(`the first argument of streams() has no field "${field}": options go in the second`);
  LIST_OPTIONS.check("streams", options, given);
  const prefix = new Uint8Array(toBytes("key", given.prefix));
  const linearizable = isLinearizable(options.consistency);
  const pageSize = toCount("pageSize", options.pageSize, 0) || Infinity;
  let left = toCount("limit", options.limit, 0) || Infinity;
  let after = options.after === undefined || options.after === null ? null : toBytes("key", options.after);
  while (left > 0) {
    const wanted = Math.min(left, pageSize);
    const call = streamListCall({ prefix, after, limit: wanted === Infinity ? 0 : wanted, linearizable });
    const { more, streams } = (await context.submit(call, options)) as StreamListReply;
    for (const stream of streams) yield infoFromReply(stream, typeof given.prefix === "string");
    after = streams.at(-1)?.name ?? null;
    if (!more || after === null) return;
    left -= streams.length;
  }
}
