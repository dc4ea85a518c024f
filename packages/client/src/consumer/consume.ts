import { RaftKvError } from "@raftkv/protocol";
import { toBytes } from "../bytes.js";
import type { Bytes } from "../bytes.js";
import { OptionNames } from "../options/option-names.js";
import { toCount, toMilliseconds } from "../options/options.js";
import { closedError } from "../requests/outcome.js";
import { FOLLOW_NAMES, toReadPlan } from "../stream/read-plan.js";
import type { StreamReadOptions } from "../stream/read-plan.js";
import type { StreamContext } from "../stream/stream-context.js";
import { Consumer } from "./consumer.js";
import type { RecordHandler } from "./consumer.js";

/** `from` counts only while there is no position, and `follow` is on by default. */
export interface StreamConsumeOptions extends Omit<StreamReadOptions, "limit" | "maxBytes" | "order"> {
  /** Most records that share one transaction, if so many are waiting and fit into it. 1. */
  readonly batchSize?: number;
  /** A handler that takes longer for one record counts as hung, and a copy that stands by runs it too. 20,000 ms. */
  readonly takeOverMs?: number;
}

const CONSUME_OPTIONS = new OptionNames<StreamConsumeOptions>({
  ...FOLLOW_NAMES,
  batchSize: true,
  takeOverMs: true,
});
const TAKE_OVER_MS = 20_000;

/** Checks the arguments of `Stream.consume`, and runs the consumer. */
export async function consume(
  stream: { readonly context: StreamContext; readonly name: Uint8Array },
  position: Bytes,
  handler: RecordHandler,
  options: StreamConsumeOptions,
): Promise<void> {
  CONSUME_OPTIONS.check("consume", options);
  if (typeof handler !== "function")
    throw new RaftKvError("INVALID_ARGUMENT", `the handler is ${typeof handler}: a function is wanted`);
  const { batchSize, follow = true, takeOverMs } = options;
  // A field of the program's own, such as `limit`, must not become an option of the reading.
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
