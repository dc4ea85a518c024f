import { readdir } from "node:fs/promises";
import { until } from "@raftkv/kit";

/** Waits until the open store has removed, in the background, the `store-N` directories that it replaced. */
export async function untilOldRemoved(directory: string): Promise<void> {
  await until("one store is left", async () => {
    const names = await readdir(directory);
    return names.filter((name) => name.startsWith("store-")).length === 1;
  });
}
