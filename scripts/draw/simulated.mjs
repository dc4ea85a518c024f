// In a probed copy, the simulator's bundler passes every source file through this.
import { readFileSync } from "node:fs";
import { reprobe } from "./sites.mjs";

let probed;

export function probedSource(file, code, patches) {
  probed ??= JSON.parse(readFileSync(new URL("../../probed.json", import.meta.url), "utf8"));
  if (probed[file] === undefined) return code;
  const isChanged = code.includes("file://") || patches.some((patch) => patch.file === file);
  return isChanged ? reprobe(file, code, probed[file]) : probed[file].code;
}
