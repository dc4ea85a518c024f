// These calls find the work queues (docs/reference/queues.md) by their keys, or by the streams that tell them the time.
import { PLAIN_QUEUE, queueOfTimeStream } from "@raftkv/client/internal";
import { QUEUES_PREFIX } from "@raftkv/client/queue-layout";
import { prefixRange } from "@raftkv/base";
import { byteString, defineRead } from "../../call.js";
import { Scan } from "../../scan.js";

const PAGE = 25;

/** Lists the queues of one namespace. Each batch finds one queue, and the scan then jumps over the rest of its keys. */
const queues = defineRead({ namespace: "place", from: "place" }, async (view, { from, namespace }) => {
  const scan = new Scan(view, {
    prefix: Buffer.concat([namespace, Buffer.from(QUEUES_PREFIX)]),
    from,
    batch: 16,
  });
  const names: string[] = [];
  for await (const entries of scan.batches()) {
    // The matches are flattened, so these two are the whole match and the name of the batch's first queue key.
    const [queuePrefix, name] = entries.flatMap(
      ({ key }) => PLAIN_QUEUE.exec(byteString(key).slice(namespace.length)) ?? [],
    );
    if (queuePrefix === undefined || name === undefined) continue;
    const root = byteString(namespace) + queuePrefix;
    if (names.length === PAGE) return { rows: names, next: root };
    names.push(name);
    scan.moveTo(prefixRange(Buffer.from(root, "latin1")).end);
  }
  return { rows: names, next: scan.cursor };
});

/** Lists the queues in all non-empty namespaces. It goes by their time streams, whose names are in memory. */
const namespacedQueues = defineRead({ after: "place" }, ({ machine, rights }, { after }) => {
  const queueOf = (stream: Uint8Array) => queueOfTimeStream(byteString(stream));
  const { more, streams } = machine.streams.list({
    prefix: Buffer.alloc(0),
    after: after.length === 0 ? null : after,
    limit: PAGE,
    // `toReadStream` returns a denial, or null if the user may read the stream.
    isShown: (stream) => (queueOf(stream)?.namespace ?? "") !== "" && rights.toReadStream(stream) === null,
  });
  const last = more ? streams.at(-1) : undefined;
  return {
    queues: streams.flatMap(({ name }) => queueOf(name) ?? []),
    next: last === undefined ? null : byteString(last.name),
  };
});

export const QUEUE_LIST_CALLS = { queues, namespacedQueues };
