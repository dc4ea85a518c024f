import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { UsageError } from "@raftkv/kit";
import type { LoaderCommand } from "../loader/process.js";
import { LOADER } from "./raftkv.js";
import type { Side } from "./side.js";

/**
 * Returns a side that uses the nodes and the client of another checkout. The loader is ours, so that the loads are equal.
 * @throws {UsageError} `directory` is not a built checkout.
 */
export async function earlierBuild(directory: string): Promise<Side> {
  const path = resolve(directory, "bench/dist/sides/raftkv.js");
  if (!existsSync(path))
    throw new UsageError(`--before: ${path} is not there; run npm run build in that checkout`);
  const { raftkv } = (await import(pathToFileURL(path).href)) as { raftkv: Side };
  const client = pathToFileURL(resolve(directory, "packages/client/dist/index.js")).href;
  const ours = ({ args, command }: LoaderCommand): LoaderCommand => ({
    command,
    args: [LOADER, client, ...args.slice(2)],
  });
  return {
    ...raftkv,
    name: "before",
    title: "before",
    start: async (options) => {
      const running = await raftkv.start(options);
      return { ...running, loader: ours(running.loader), loaderOf: (names) => ours(running.loaderOf(names)) };
    },
  };
}
