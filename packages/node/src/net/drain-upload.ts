import type { IncomingMessage, ServerResponse } from "node:http";
import { clearTimeout, setTimeout } from "@raftkv/base/timers";

/**
 * Lets a client finish an upload that was answered early, for at most `withinMs` (C7). Node.js would destroy a
 * connection that is not kept alive, and the client would get a broken pipe instead of the answer. A proxy then counts
 * this member as down. So only the sending half is closed until the body has arrived (RFC 9112, 9.6).
 */
export function drainAfterReply(request: IncomingMessage, response: ServerResponse, withinMs: number): void {
  // This listener must run before that of Node.js, which drops the rest of the body and calls `destroySoon`.
  response.prependOnceListener("finish", () => {
    const { socket } = request;
    if (request.complete || socket.destroyed) return;
    const timer = setTimeout(() => socket.destroy(), withinMs).unref();
    const onClose = (): void => {
      clearTimeout(timer);
      // Node.js does not end a request that has been answered, so its reader would wait for ever.
      request.destroy();
    };
    socket.once("close", onClose);
    socket.destroySoon = () => void socket.end();
    request.once("end", () => {
      clearTimeout(timer);
      socket.off("close", onClose);
      Reflect.deleteProperty(socket, "destroySoon");
      if (socket.writableEnded) socket.destroySoon();
    });
  });
}
