// These calls find the work queues by their keys and time streams (docs/reference/queues.md).
import { queueOfTimeStream } from "@raftkv/client/internal";
import { QUEUES_PREFIX } from "@raftkv/client/queue-layout";
import { prefixRange } from "@raftkv/protocol";
import { byteString, defineCall } from "../../call.js";
import { Scan } from "../../scan.js";

const PAGE = 25;
const QUEUE_KEY = /^queues\/([^/]+)\/v1\//;

const queues = defineCall({
  kind: "read",
  takes: { namespace: "place", from: "place" },
  run: (user, { from, namespace }) =>
    user.read("login", async (view) => {
      const scan = new Scan(view, {
        prefix: Buffer.concat([namespace, Buffer.from(QUEUES_PREFIX)]),
        from,
        batch: 16,
      });
      const names: string[] = [];
      for await (const entries of scan.batches()) {
        const [found, name] = entries.flatMap(
          ({ key }) => QUEUE_KEY.exec(byteString(key).slice(namespace.length)) ?? [],
        );
        if (found === undefined || name === undefined) continue;
        const root = byteString(namespace) + found;
        if (names.length === PAGE) return { names, next: root };
        names.push(name);
        scan.moveTo(prefixRange(Buffer.from(root, "latin1")).end);
      }
      return { names, next: scan.cursor };
    }),
});

/** Lists the queues of all namespaces but the empty one. It reads no key, because the names of streams are in memory. */
const namespacedQueues = defineCall({
  kind: "read",
  takes: { after: "place" },
  run: (user, { after }) =>
    user.read("login", ({ machine, rights }) => {
      const queueOf = (stream: Uint8Array) => queueOfTimeStream(byteString(stream));
      const { more, streams } = machine.streams.list({
        prefix: Buffer.alloc(0),
        after: after.length === 0 ? null : after,
        limit: PAGE,
        isShown: (stream) =>
          (queueOf(stream)?.namespace ?? "") !== "" && rights.toReadStream(stream) === null,
      });
      const last = more ? streams.at(-1) : undefined;
      return {
        queues: streams.flatMap(({ name }) => queueOf(name) ?? []),
        next: last === undefined ? null : byteString(last.name),
      };
    }),
});

export const QUEUE_LIST_CALLS = { queues, namespacedQueues };
