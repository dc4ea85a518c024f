import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { warn } from "../errors.js";
import type { Incoming, Responder } from "../exchange.js";

/** Express and its body parsers add these fields. */
interface NodeRequest extends IncomingMessage {
  /** The target before Express removed the mount path from `url`. */
  readonly originalUrl?: string;
  readonly protocol?: string;
  readonly body?: unknown;
}

/** Serves one request of node:http. `original` is the object in which a framework has wrapped it. It never rejects. */
export async function serveNode(
  responder: Responder,
  request: NodeRequest,
  response: ServerResponse,
  original: Pick<NodeRequest, "protocol"> = request,
): Promise<void> {
  const disconnection = new AbortController();
  // The client may have left while earlier middleware ran.
  if (response.destroyed) disconnection.abort();
  response.once("close", () => disconnection.abort());
  try {
    const { body, headers, status } = await responder.respond(
      toIncoming(request, original, disconnection.signal),
    );
    // The rest of a rejected body is discarded. If the socket were closed instead, the client could miss the reply.
    request.resume();
    response.statusCode = status;
    // Once the handler is closed, each connection ends after its reply. A server that shuts down waits for its
    // connections, and would otherwise have to cut one that already carries the next request.
    const isLastReply = (): boolean => responder.isClosed && request.httpVersionMajor === 1;
    if (isLastReply()) response.setHeader("connection", "close");
    for (const [name, value] of Object.entries(headers)) {
      if (name === "vary") response.appendHeader(name, value);
      else response.setHeader(name, value);
    }
    if (body === null || body instanceof Uint8Array) {
      response.end(body ?? undefined);
      return;
    }
    response.flushHeaders();
    for await (const chunk of body) {
      if (response.write(chunk)) continue;
      const stall = setTimeout(() => response.destroy(), responder.stallMs);
      await once(response, "drain", { signal: disconnection.signal }).finally(() => clearTimeout(stall));
    }
    response.end();
    if (isLastReply()) request.socket.end();
  } catch (error) {
    if (!disconnection.signal.aborted) warn("a reply for a stream could not be sent", error);
    response.destroy();
  }
}

function toIncoming(
  request: NodeRequest,
  original: Pick<NodeRequest, "protocol">,
  signal: AbortSignal,
): Incoming {
  const header = (name: string): string | null => request.headers[name]?.toString() ?? null;
  const scheme = original.protocol ?? ("encrypted" in request.socket ? "https" : "http");
  return {
    original,
    method: request.method ?? "",
    target: request.originalUrl ?? request.url ?? "",
    origin: `${scheme}://${header("host") ?? header(":authority") ?? "localhost"}`,
    signal,
    header,
    body() {
      // A raw body parser has kept the bytes.
      if (request.readableDidRead) return request.body instanceof Uint8Array ? [request.body] : null;
      return request.readableEnded ? [] : request.iterator({ destroyOnReturn: false });
    },
  };
}
