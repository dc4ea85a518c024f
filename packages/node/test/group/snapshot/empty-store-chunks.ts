import { rmSync } from "node:fs";
import { temporaryDirectory } from "@raftkv/kit";
import { Store } from "@raftkv/store";

/** Returns the chunks of the smallest valid snapshot. */
export async function chunksOfEmptyStore(): Promise<Buffer[]> {
  const directory = temporaryDirectory();
  const store = await Store.open(directory);
  store.attachGroup({ metadata: () => new Map() });
  const reader = await store.openSnapshot();
  const chunks: Buffer[] = [];
  for (let chunk = await reader.chunk(0); chunk !== null; chunk = await reader.chunk(chunks.length))
    chunks.push(Buffer.from(chunk));
  await reader.close();
  await store.close();
  rmSync(directory, { recursive: true });
  return chunks;
}
