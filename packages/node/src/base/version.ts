import { createRequire } from "node:module";

const manifest = createRequire(import.meta.url)("../../package.json") as { readonly version: string };

/** Of this package, and so of the node. */
export const VERSION = manifest.version;
