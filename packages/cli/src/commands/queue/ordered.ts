// The commands that only an ordered queue has. Each of its keys is one job, whose id is the key.
import type { KeyBacklog } from "@raftkv/client";
import type { Context, ExitCode } from "@raftkv/base/command";
import { EXIT } from "@raftkv/base/command";
import { nonEmptyText } from "../../input/byte-text.js";
import { wholeNumber } from "../../input/numbers.js";
import { sayDone, sayJson, sayTable } from "../../output/output.js";
import { cellOf, hintAtPause, jobNotFound, sayHint, withExistingQueue } from "./access.js";
import type { QueueArguments, Texts } from "./access.js";
import { jsonCell } from "./look.js";

export async function keys(context: Context, argv: QueueArguments & Texts<"limit">): Promise<ExitCode> {
  const limit = wholeNumber("--limit", argv.limit ?? "20", 1);
  const backlogs = new Map<string, KeyBacklog>();
  await withExistingQueue(context, argv, async (queue, client) => {
    await hintAtPause(context, argv, client, queue);
    const ordered = client.orderedQueue(queue.name);
    // The dead keys come first, so that the limit does not hide them.
    for await (const { id } of queue.dead()) {
      const backlog = await ordered.get(id);
      if (backlog !== null && backlogs.set(id, backlog).size > limit) return;
    }
    for await (const backlog of ordered.keys()) if (backlogs.set(backlog.key, backlog).size > limit) return;
  });
  if (backlogs.size > limit) sayHint(context, `there are more than ${limit} keys: raise --limit`);
  const shown = [...backlogs.values()].slice(0, limit);
  const rows = shown.map(({ data, error, failures, items, key, state }) => {
    return [key, items, state, failures, jsonCell(data), error && cellOf(error)];
  });
  if (argv.json) sayJson(context, shown);
  else await sayTable(context, ["key", "items", "state", "failures", "first", "error"], rows);
  return EXIT.done;
}

export async function skip(context: Context, argv: QueueArguments & { key: string }): Promise<ExitCode> {
  const key = nonEmptyText("KEY", argv.key);
  const item = await withExistingQueue(context, argv, ({ name }, client) =>
    client.orderedQueue(name).skip(key),
  );
  if (item === null) throw jobNotFound("dead item of the key", key);
  return sayDone(context, argv.json, `1 item skipped: ${jsonCell(item.data) ?? "it has no JSON"}`, item);
}
