import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { closeWithTest } from "@raftkv/kit";

/** Makes a function of `node:fs` throw an error with this code, until the test ends. */
export function failCalls(name: "fsyncSync" | "writeFileSync", code: string): void {
  const real = fs[name];
  const replaceWith = (implementation: unknown): void => {
    Object.assign(fs, { [name]: implementation });
    syncBuiltinESMExports();
  };
  closeWithTest({ close: () => replaceWith(real) });
  replaceWith(() => {
    throw Object.assign(new Error(`${code}: ${name} failed`), { code });
  });
}
