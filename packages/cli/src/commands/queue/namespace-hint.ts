import type { Client } from "@raftkv/client";
import { quoted } from "../../export/naming.js";

const NAMED_MAX = 10;

/**
 * Returns a hint that names the other namespaces which have the queue, or any queue if `name` is null. Returns null if
 * there is none. `client` has no namespace, and `ownPrefix` is the one that the command was given.
 */
export async function namespaceHint(
  client: Client,
  ownPrefix: string,
  name: string | null,
): Promise<string | null> {
  const { queueOfTimeStream } = await import("@raftkv/client/internal");
  const others = new Set<string>();
  try {
    // Every queue that has had a job owns a "time stream", its clock. Listing streams is cheaper than scanning keys.
    for await (const stream of client.streams()) {
      const queue = queueOfTimeStream(stream.name);
      if (queue === null || queue.namespace === ownPrefix || (name !== null && queue.name !== name)) continue;
      if (others.add(queue.namespace).size > NAMED_MAX) break;
    }
  } catch {
    // The command has its answer, so a search that fails or is not permitted must not fail it.
    return null;
  }
  if (others.size === 0) return null;
  const flagTexts = [...others]
    .slice(0, NAMED_MAX)
    .map((one) => (one === "" ? "without --namespace" : `with --namespace ${quoted(Buffer.from(one))}`));
  const what = name === null ? "there are queues" : `there is a queue ${quoted(Buffer.from(name))}`;
  return `${what} ${flagTexts.join(", ")}${others.size > NAMED_MAX ? ", and in more namespaces" : ""}`;
}
