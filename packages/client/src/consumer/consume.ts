import { toBytes } from "../base/bytes.js";
import type { Bytes } from "../base/bytes.js";
import { OptionNames } from "../options/option-names.js";
import { toCount, toFunction, toMilliseconds } from "../options/options.js";
import { closedError } from "../requests/outcome.js";
import { FOLLOW_NAMES, toReadPlan } from "../reading/read-plan.js";
import type { StreamReadOptions } from "../reading/read-plan.js";
import type { StreamContext } from "../reading/stream-context.js";
import { Consumer } from "./consumer.js";
import type { RecordHandler } from "./consumer.js";

/** Options for `Stream.consume`. `from` applies only if no position is stored yet, and `follow` defaults to true. */
export interface StreamConsumeOptions extends Omit<StreamReadOptions, "limit" | "maxBytes" | "order"> {
  /**
   * The maximum number of waiting records that are handled in one transaction. Defaults to 1. A batch that the cluster
   * rejects, for example as too large, is split.
   */
  readonly batchSize?: number | undefined;
  /** If the handler takes longer than this for one record, a standby copy takes over. Defaults to 20,000 ms. */
  readonly takeOverMs?: number | undefined;
}

const CONSUME_OPTIONS = new OptionNames<StreamConsumeOptions>({
  ...FOLLOW_NAMES,
  batchSize: true,
  takeOverMs: true,
});
const TAKE_OVER_MS = 20_000;

export async function consume(
  stream: { readonly context: StreamContext; readonly name: Uint8Array },
  position: Bytes,
  handler: RecordHandler,
  options: StreamConsumeOptions,
): Promise<void> {
  CONSUME_OPTIONS.check("consume", options);
  toFunction("the handler", handler);
  const { batchSize, follow = true, takeOverMs } = options;
  // The consumer's own options must not be passed on as read options.
  const reading = Object.entries(options).filter(([name]) => Object.hasOwn(FOLLOW_NAMES, name));
  const consumer = new Consumer({
    ...stream,
    key: new Uint8Array(toBytes("key", position)),
    handler,
    plan: toReadPlan({ ...Object.fromEntries(reading), follow }, stream.context.timeoutMs),
    batchSize: toCount("batchSize", batchSize, 1) || 1,
    takeOverMs: toMilliseconds("takeOverMs", takeOverMs, TAKE_OVER_MS),
  });
  if (stream.context.closed.aborted) throw closedError();
  await consumer.run();
}
