import { readFileSync } from "node:fs";

/** Returns the text of each module that `patchedEnv` has changed, by the URLs of its source and of its compiled file. */
export function plantedModules(): Readonly<Record<string, string>> {
  const file = process.env["RAFTKV_TEST_PATCHES"];
  return file === undefined
    ? {}
    : (JSON.parse(readFileSync(new URL(file), "utf8")) as Record<string, string>);
}
