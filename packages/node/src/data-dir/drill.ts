// A drill is a recovery that leaves the node's own data in place, and makes its cluster in a data directory inside the
// node's. While that directory exists, the node runs from there, so to its real cluster it is only down (R40).
import { existsSync, renameSync } from "node:fs";
import { isIP } from "node:net";
import { join } from "node:path";
import { isWildcard, parseHostPort } from "../settings/host-port.js";
import type { HostPort } from "../settings/host-port.js";
import type { NodeOptions } from "../settings/node-options.js";
import { syncDirectory } from "./records/durable-file.js";
import { ownClientOf, readRecord } from "./identity.js";
import { BEFORE_RESTORE } from "./move-aside.js";

/** The drill is in `groups`, because that may be the only disk with space for a store. */
export const drillOf = (dataDir: string): string => join(dataDir, "groups", "drill");
export const hasDrill = (dataDir: string): boolean => existsSync(drillOf(dataDir));

/** `usualClient` is the address at which the node would listen for clients if it ran no drill. */
export type RunOptions = NodeOptions & { readonly usualClient?: HostPort };

/** Returns the first port that a drill tries. It is far from the usual one, near which other nodes may listen. */
export const firstDrillPort = ({ port }: HostPort): number => (port < 64_000 ? port + 1_000 : port - 1_000);

/** Returns whether these settings may serve at the client address that the node last had in production. */
export function hasUsualAddress({ advertiseClient, dataDir, listenClient }: NodeOptions): boolean {
  const usual = parseHostPort(ownClientOf(readRecord(dataDir)) ?? "") ?? advertiseClient;
  // A name may lead to any address, so only two IP addresses are known to differ.
  const isOtherHost = (host: string): boolean =>
    host !== usual.host && !isWildcard(host) && isIP(host) > 0 && isIP(usual.host) > 0;
  return [advertiseClient, listenClient].some(({ host, port }) => port === usual.port && !isOtherHost(host));
}

/** Returns the options with which the node runs. A drill gets none that name the real cluster, its backup or its file. */
export function withDrill(options: NodeOptions, freePort = firstDrillPort(options.listenClient)): RunOptions {
  if (!hasDrill(options.dataDir)) return options;
  const { backupTo: _location, clusterFile: _file, clusterId: _id, ...rest } = options;
  const drill: NodeOptions = { ...rest, dataDir: drillOf(options.dataDir), start: "resume", auto: false };
  if (!hasUsualAddress(options)) return drill;
  const { advertiseClient, listenClient } = options;
  const port = readRecord(drill.dataDir).drillPort ?? freePort;
  const moved = { listenClient: { ...listenClient, port }, advertiseClient: { ...advertiseClient, port } };
  return { ...drill, ...moved, usualClient: listenClient };
}

/** Returns where the drill's data went, or null if there was no drill. */
export function endDrill(dataDir: string): string | null {
  if (!hasDrill(dataDir)) return null;
  const name = `${BEFORE_RESTORE}drill-${new Date().toISOString().replaceAll(":", "")}`;
  renameSync(drillOf(dataDir), join(dataDir, "groups", name));
  syncDirectory(join(dataDir, "groups"));
  return join(dataDir, "groups", name);
}
