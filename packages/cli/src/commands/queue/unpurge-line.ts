import type { Client } from "@raftkv/client";
import type { Context } from "../../base/context.js";
import { suggested } from "../../connect/suggestion.js";
import { nonEmptyText } from "../stream/options.js";
import type { QueueArguments } from "./access.js";

/**
 * Returns the command that will bring back what a purge is about to remove. It is an import and not an undo, because
 * an import writes each job whole, and leaves out one whose id has been taken again (C15, F15).
 */
export async function unpurgeLine(
  context: Context,
  argv: QueueArguments,
  client: Client,
  which: "all" | "dead" | "done",
): Promise<string> {
  const { Layout, decodeJob, endOf } = await import("@raftkv/client/queue-layout");
  const { dead, payload, result } = new Layout(nonEmptyText("NAME", argv.name));
  const namespace = argv.namespace === undefined ? "" : nonEmptyText("--namespace", argv.namespace);
  const { revision } = await client.getRange(
    { prefix: which === "done" ? result : dead },
    { limit: 1, keysOnly: true },
  );
  const copy = (first: string, last = first): string =>
    [
      suggested(
        context,
        argv,
        ["export", "--revision", `${revision}`],
        [namespace + first, namespace + endOf(last)],
      ),
      suggested(context, argv, ["import", "--if-absent"]),
    ].join(" | ");
  if (which !== "dead") return copy(which === "all" ? dead : result, result);
  // The waiting jobs lie between the dead ones and their large data, and would run twice if they came back too.
  for await (const { value } of client.range({ prefix: dead }))
    if (decodeJob(value).data.length === 0) return `${copy(payload)} && ${copy(dead)}`;
  return copy(dead);
}
