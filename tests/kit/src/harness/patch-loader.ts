import { readFileSync } from "node:fs";
import type { LoadFnOutput, LoadHook } from "node:module";
import type { Patch } from "./patches.js";

const file = process.env["RAFTKV_TEST_PATCHES"];
if (file === undefined) throw new Error("RAFTKV_TEST_PATCHES names the file of the patches");
const patches = JSON.parse(readFileSync(new URL(file), "utf8")) as readonly Patch[];

/** Applies the patches to a module's source. */
export function patched(url: string, loaded: LoadFnOutput): LoadFnOutput {
  const own = patches.filter((patch) => patch.url === url);
  if (own.length === 0) return loaded;
  let source = Buffer.from(loaded.source as Uint8Array).toString("utf8");
  for (const { original, replacement } of own) source = source.replace(original, () => replacement);
  return { ...loaded, source };
}

export const load: LoadHook = async (url, context, nextLoad) => patched(url, await nextLoad(url, context));
