import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

/** Brings the packages' `.d.ts` files up to date, for a test that reads them. The tests' own build writes none. */
export async function writeDeclarations(): Promise<void> {
  const script = fileURLToPath(new URL("../../../scripts/run.mjs", import.meta.url));
  await promisify(execFile)(process.execPath, [script, "declarations"]);
}
