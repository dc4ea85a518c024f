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
    // In a bundle the path does not exist. The first connection will report that it cannot access the socket.
    return Imported;
  }
}

export const WebSocket = process.versions["bun"] === undefined ? Imported : fromPackage();
export type WebSocket = Imported;
