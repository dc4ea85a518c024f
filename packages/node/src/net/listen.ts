import type { Server } from "node:http";
import type { AddressInfo } from "node:net";
import { ListenError } from "../base/errors.js";
import { formatHostPort } from "../settings/host-port.js";
import type { HostPort } from "../settings/host-port.js";

/** `ip` is the address that the host name is known to have, so that listening needs no lookup (C25). */
export type ListenAddress = HostPort & { readonly ip?: string };

/** Starts listening, and returns the bound IP address and port. @throws {ListenError} if binding fails. */
export async function listen(server: Server, address: ListenAddress): Promise<HostPort> {
  let error = await bind(server, { ...address, host: address.ip ?? address.host });
  // The machine has lost the last known address, so only a name server can help, however slow it is.
  if (error !== null && error.code !== "EADDRINUSE" && address.ip !== undefined)
    error = await bind(server, address);
  // `[::]` means every address of both families, so one setting also serves a kernel that has IPv6 turned off.
  if (error?.code === "EAFNOSUPPORT" && address.host === "::")
    error = await bind(server, { ...address, host: "0.0.0.0" });
  if (error !== null) throw new ListenError(formatHostPort(address), error);
  const { address: host, port } = server.address() as AddressInfo;
  return { host, port };
}

function bind(server: Server, { host, port }: HostPort): Promise<NodeJS.ErrnoException | null> {
  return new Promise((resolve) => {
    server.once("error", resolve);
    server.listen(port, host, () => {
      server.off("error", resolve);
      resolve(null);
    });
  });
}
