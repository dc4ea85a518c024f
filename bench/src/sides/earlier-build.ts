import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { UsageError } from "../options.js";
import type { Side } from "./side.js";

/**
 * raftkv as another checkout has it, with that checkout's nodes, client and loader.
 * @throws {UsageError} there is no built checkout in `directory`.
 */
export async function earlierBuild(directory: string): Promise<Side> {
  const path = resolve(directory, "bench/dist/sides/raftkv.js");
  if (!existsSync(path))
    throw new UsageError(`--before: ${path} is not there; run npm run build in that checkout`);
  const { raftkv } = (await import(pathToFileURL(path).href)) as { raftkv: Side };
  return { ...raftkv, name: "before", title: "before" };
}
