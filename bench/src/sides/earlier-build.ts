import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { UsageError } from "@raftkv/kit";
import type { Side } from "./side.js";

/**
 * Returns a side that uses the nodes, client and loader of another checkout.
 * @throws {UsageError} `directory` is not a built checkout.
 */
export async function earlierBuild(directory: string): Promise<Side> {
  const path = resolve(directory, "bench/dist/sides/raftkv.js");
  if (!existsSync(path))
    throw new UsageError(`--before: ${path} is not there; run npm run build in that checkout`);
  const { raftkv } = (await import(pathToFileURL(path).href)) as { raftkv: Side };
  return { ...raftkv, name: "before", title: "before" };
}
