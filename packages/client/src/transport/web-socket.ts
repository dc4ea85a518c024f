import { WebSocket as Imported } from "ws";

/**
 * Loads the real `ws` package under Bun. Bun replaces `import "ws"` with its own class, which hides the underlying
 * socket and takes different TLS options. The package can still be loaded by path, and Bun has `require` in ES modules.
 */
function fromPackage(): typeof Imported {
  try {
    return require(
      require.resolve("ws/package.json").replace(/package\.json$/, "index.js"),
    ) as typeof Imported;
  } catch {
    // A bundle has no such path. The first connection then reports that it cannot access the socket.
    return Imported;
  }
}

/** The WebSocket class of the `ws` package, in every runtime that can load it. */
export const WebSocket = process.versions["bun"] === undefined ? Imported : fromPackage();
export type WebSocket = Imported;
