import type { IncomingMessage, ServerResponse } from "node:http";
import { RaftKvError } from "@raftkv/client";
import type { Responder } from "../exchange.js";
import { serveNode } from "./node.js";

/** The plugin uses these parts of Fastify. They are declared here, so that the package does not depend on it. */
interface Instance {
  readonly prefix: string;
  removeAllContentTypeParsers(): void;
  addContentTypeParser(type: string, parse: () => Promise<void>): void;
  addHook(name: "preClose", hook: () => Promise<void>): void;
  all(path: string, serve: (request: FastifyRequest, reply: FastifyReply) => void): void;
}

interface FastifyRequest {
  readonly raw: IncomingMessage;
  readonly protocol: string;
}

interface FastifyReply {
  readonly raw: ServerResponse;
  getHeaders(): Record<string, number | string | string[] | undefined>;
  hijack(): void;
}

export function fastifyPlugin(
  responder: Responder,
  basePath: string,
  close: () => Promise<void>,
): (instance: object) => Promise<void> {
  return async function durableStreams(instance) {
    const scope = instance as Instance;
    // Otherwise the streams would be stored under other paths than `authorize` expects, or could not be reached.
    const prefix = scope.prefix.replace(/\/?$/, "/");
    if (prefix !== basePath) {
      const message = `the streams are registered with the prefix ${prefix}, but their basePath is ${basePath}: make both the same`;
      throw new RaftKvError("INVALID_ARGUMENT", message);
    }
    // The handler stores the bytes that were sent. A plugin has its own parsers, so the other routes keep theirs.
    scope.removeAllContentTypeParsers();
    scope.addContentTypeParser("*", async () => {});
    // Fastify waits for open responses before it runs `onClose`, so the live reads must end earlier.
    scope.addHook("preClose", () => close());
    scope.all("/*", (request, reply) => {
      // Fastify does not send the headers that its hooks have set, such as a rate limit's, with a hijacked reply.
      for (const [name, value] of Object.entries(reply.getHeaders()))
        if (value !== undefined) reply.raw.setHeader(name, value);
      reply.hijack();
      void serveNode(responder, request.raw, reply.raw, request);
    });
  };
}
