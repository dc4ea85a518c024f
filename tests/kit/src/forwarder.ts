import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { AddressInfo, Socket } from "node:net";
import { closeWithTest } from "./open-things.js";

/** Returns an address that passes each TCP connection to the one that `choose` gives, as a load balancer does. */
export async function forwarder(choose: () => Promise<string> | string): Promise<string> {
  const sockets = new Set<Socket>();
  const pass = async (near: Socket): Promise<void> => {
    sockets.add(near.on("error", () => near.destroy()));
    const { hostname, port } = new URL(`tcp://${await choose()}`);
    if (near.destroyed) return;
    const far = connect({ host: hostname, port: Number(port), noDelay: true });
    near.on("close", () => far.destroy()).pipe(far);
    far.on("error", () => near.destroy()).pipe(near);
  };
  const server = createServer({ noDelay: true }, (near) => void pass(near));
  closeWithTest({ close: () => void server.close() });
  closeWithTest({ close: () => sockets.forEach((socket) => socket.destroy()) });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}
