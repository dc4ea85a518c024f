import type { LoadFnOutput, LoadHook } from "node:module";
import { plantedModules } from "./planted.js";

const planted = plantedModules();

export function patched(url: string, loaded: LoadFnOutput): LoadFnOutput {
  const source = planted[url];
  return source === undefined ? loaded : { ...loaded, source };
}

export const load: LoadHook = async (url, context, nextLoad) => patched(url, await nextLoad(url, context));
