// This module is `raftkv/embed`. It imports no other code of raftkv statically, so that it still loads inside a service's
// bundle and can explain what is wrong there.
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import type * as Implementation from "../embed/embedded-node.js";
import { EmbedError } from "../embed/errors.js";
import type { EmbedOptions, EmbeddedNode } from "../embed/types.js";

export type * from "../embed/types.js";

/** Returns the path of a file of raftkv, which is given relative to this module. */
function installed(path: string): string {
  // A CommonJS bundle has no `import.meta.url`.
  const url = import.meta.url as string | undefined;
  const file = url?.startsWith("file:") === true ? join(dirname(fileURLToPath(url)), path) : null;
  if (file !== null && existsSync(file)) return file;
  throw new EmbedError(
    "NOT_INSTALLED",
    `raftkv/embed cannot find ${file ?? path}, which the node's process needs: ` +
      "mark raftkv as external in your bundler, and install it beside the bundle",
  );
}

/**
 * Runs a member of a cluster as a child process of this service. Resolves when the node listens, when it will be
 * started again, or when another process of the service runs it. It never waits for the other members.
 * @throws an error whose `code` is BAD_CONFIGURATION, NOT_INSTALLED or NODE_FAILED.
 */
export async function embedNode(options: EmbedOptions): Promise<EmbeddedNode> {
  const program = installed("../../bin/raftkv.cjs");
  // The computed specifier keeps bundlers from following the import into a native module.
  const specifier = pathToFileURL(installed("../embed/embedded-node.js")).href;
  const { start } = (await import(/* webpackIgnore: true */ specifier)) as typeof Implementation;
  return start(program, options);
}
