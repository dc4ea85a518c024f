import { once } from "node:events";
import { createServer } from "node:http";
import type { RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { closeWithTest } from "@raftkv/kit";

/** Starts a web server on loopback, which is closed with the test, and returns its port. */
export async function startWebServer(listener: RequestListener): Promise<number> {
  const server = createServer(listener);
  await once(server.listen(0, "127.0.0.1"), "listening");
  closeWithTest({ close: () => server.close().closeAllConnections() });
  return (server.address() as AddressInfo).port;
}
