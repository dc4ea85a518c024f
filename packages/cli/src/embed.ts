// This module is `raftkv/embed`. It imports no other code of raftkv statically, so that it still loads inside a service's
// bundle and can explain what is wrong there.
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { EmbedError } from "@raftkv/launcher/embed";
import type { EmbedOptions, EmbeddedNode } from "@raftkv/launcher/embed";

export type * from "@raftkv/launcher/embed";

type StartEmbedded = (program: string, options: EmbedOptions) => Promise<EmbeddedNode>;

/** Returns the paths of the command and of the implementation, or nothing in a bundle that has no URL. */
function paths(): readonly string[] {
  if ((import.meta.url as string | undefined)?.startsWith("file:") !== true) return [];
  // These expressions do nothing but lead a build's file tracer to all that the node needs. Next.js follows the first,
  // and @vercel/nft the second.
  const require = createRequire(import.meta.url);
  void [() => require.resolve("../bin/traced.cjs"), new URL("../bin/traced.cjs", import.meta.url)];
  const here = dirname(fileURLToPath(import.meta.url));
  return ["../bin/raftkv.cjs", "../../launcher/dist/embed/embedded-node.js"].map((path) => join(here, path));
}

/**
 * Runs a member of a cluster as a child process of this service. Resolves when the node listens, when it will be
 * started again, or when another process of the service runs it. It never waits for the other members. An unknown
 * option is an error.
 * @throws an error whose `code` is BAD_CONFIGURATION, NOT_INSTALLED, UNSUPPORTED_PLATFORM or NODE_FAILED.
 * @example
 * ```ts
 * import { embedNode } from "raftkv/embed";
 *
 * const node = await embedNode({
 *   name: "a",
 *   dataDir: "data/raftkv",
 *   members: { a: { peer: "127.0.0.1:7501", client: "127.0.0.1:7401" } }, // three or five in production
 * });
 * const client = await node.client();
 * await node.ready();
 * await client.put("greeting", "hello");
 * process.once("SIGTERM", () => void node.close());
 * ```
 */
export async function embedNode(options: EmbedOptions): Promise<EmbeddedNode> {
  const [program = "", implementation = ""] = paths();
  const missing = [program, implementation].find((path) => !existsSync(path));
  if (missing !== undefined) {
    // errors.js is at this path only if raftkv is installed as a package rather than bundled.
    const remedy = existsSync(join(dirname(implementation), "errors.js"))
      ? "the build has left it out, so ship all of node_modules/raftkv and its dependencies"
      : "mark raftkv as external in your bundler, and install it beside the bundle";
    throw new EmbedError(
      "NOT_INSTALLED",
      `raftkv/embed cannot find ${missing || "the files"}, which the node's process needs: ${remedy}`,
    );
  }
  // The computed specifier keeps bundlers from following the import into a native module.
  const specifier = pathToFileURL(implementation).href;
  const { start } = (await import(/* webpackIgnore: true */ specifier)) as { start: StartEmbedded };
  return start(program, options);
}
