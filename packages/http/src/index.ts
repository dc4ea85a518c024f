import type { IncomingMessage, ServerResponse } from "node:http";
import { RaftKvError } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { Handler } from "./handler.js";
import { toSettings } from "./options.js";
import type { DurableStreamsOptions } from "./options.js";
import { fastifyPlugin } from "./transport/fastify.js";
import { serveFetch } from "./transport/fetch.js";
import { serveNode } from "./transport/node.js";

export type { DurableStreamsOptions, StreamAccess } from "./options.js";

/** A request handler in three forms. All are bound, so they can be passed around on their own. */
export interface DurableStreams extends AsyncDisposable {
  /** The handler for node:http and Express. It must run before any body parser. */
  readonly node: (request: IncomingMessage, response: ServerResponse) => void;
  /** The handler for servers that turn a Request into a Response, such as Hono and Next.js. */
  readonly fetch: (request: Request) => Promise<Response>;
  /** The plugin for Fastify's `register`. Its prefix must equal `basePath`. It closes the handler with the app. */
  readonly fastify: (instance: object) => Promise<void>;
  /**
   * Ends the live reads, stops sweeping, and resolves when the producers' appends in progress have their answers. Later
   * requests get 503, except preflights and a producer's appends, which are served for as long as the client is open.
   * The client stays open.
   */
  close(): Promise<void>;
}

/**
 * Serves the Durable Streams protocol. All state is in the cluster, so any number of handlers can serve the same
 * streams.
 * @throws {RaftKvError} INVALID_ARGUMENT.
 * @example
 * ```ts
 * import { createServer } from "node:http";
 * import { durableStreams } from "raftkv/http";
 *
 * const streams = durableStreams(client, {
 *   basePath: "/streams",
 *   authorize: (_request, { path, writes }) => path.startsWith("public/") && !writes,
 * });
 * createServer(streams.node).listen(8080, "127.0.0.1");
 * ```
 */
export function durableStreams<Original = IncomingMessage | Request>(
  client: Client,
  options: DurableStreamsOptions<Original>,
): DurableStreams {
  if (typeof (client as Partial<Client> | null)?.namespace !== "function")
    throw new RaftKvError(
      "INVALID_ARGUMENT",
      "durableStreams() takes a client: is an await of connect() missing?",
    );
  const settings = toSettings(options);
  const handler = new Handler(client, settings);
  const close = (): Promise<void> => handler.close();
  return {
    node: (request, response) => void serveNode(handler, request, response),
    fetch: (request) => serveFetch(handler, request),
    fastify: fastifyPlugin(handler, settings.basePath, close),
    close,
    [Symbol.asyncDispose]: close,
  };
}
