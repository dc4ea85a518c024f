import { join } from "node:path";
import { ROOT } from "./build.js";

/** A version that people run, so that both promises hold for it. */
export interface Release {
  readonly version: string;
  readonly commit: string;
  readonly storeFormat: number;
  readonly logFormat: number;
}

export const RELEASES = [
  { version: "0.1.0", commit: "dab73c152fac481edba1999229fc9a18a09eacb3", storeFormat: 5, logFormat: 5 },
  { version: "0.2.0", commit: "086166fae74676fc2550d25c087e4d4278ba93e0", storeFormat: 6, logFormat: 6 },
] as const satisfies readonly Release[];

/** Gives the path of a file that a release left for these tests. It lies among the sources, since the compiler copies nothing. */
export function carried({ version }: Release, file: string): string {
  return join(ROOT, "tests", "jepsen-lite", "src", "released", "carried", version, file);
}
