import { readdir } from "node:fs/promises";
import { until } from "@raftkv/kit";

/** The data of earlier stores is removed while the one that took their place is in use. */
export async function untilOldRemoved(directory: string): Promise<void> {
  await until("one store is left", async () => {
    const names = await readdir(directory);
    return names.filter((name) => name.startsWith("store-")).length === 1;
  });
}
