import { WebSocket as Imported } from "ws";

/**
 * Bun answers `import "ws"` with a class of its own. That class hides the socket, to which a connection writes its frames, and
 * takes other TLS options. The real package is still there under its path, and Bun has `require` in ES modules too.
 */
function fromPackage(): typeof Imported {
  try {
    return require(
      require.resolve("ws/package.json").replace(/package\.json$/, "index.js"),
    ) as typeof Imported;
  } catch {
    // A bundle has no such path. The first connection then reports that it gets no socket.
    return Imported;
  }
}

/** The class of the package `ws`, in every runtime that can load it. */
export const WebSocket = process.versions["bun"] === undefined ? Imported : fromPackage();
export type WebSocket = Imported;
