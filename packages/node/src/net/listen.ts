import type { Server } from "node:http";
import type { AddressInfo } from "node:net";
import { ListenError } from "../base/errors.js";
import { formatHostPort } from "../settings/host-port.js";
import type { HostPort } from "../settings/host-port.js";

/** Starts listening, and returns the bound IP address and port. @throws {ListenError} if binding fails. */
export async function listen(server: Server, address: HostPort): Promise<HostPort> {
  await new Promise<void>((resolve, reject) => {
    const failed = (error: NodeJS.ErrnoException): void =>
      reject(new ListenError(formatHostPort(address), error));
    server.once("error", failed);
    server.listen(address.port, address.host, () => {
      server.off("error", failed);
      resolve();
    });
  });
  const { address: host, port } = server.address() as AddressInfo;
  return { host, port };
}
