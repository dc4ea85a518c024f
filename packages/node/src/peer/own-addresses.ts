import { isIP } from "node:net";
import { systemLookup } from "@raftkv/protocol/internal/names";
import { clearTimeout, setTimeout } from "@raftkv/base/timers";
import { readAddresses } from "../data-dir/records/addresses-file.js";
import type { ListenAddress } from "../net/listen.js";
import type { NodeOptions } from "../settings/node-options.js";

/** A node keeps its listening address for as long as it runs, so it waits longer for an answer than a dial does. */
const PATIENCE_MS = 3_000;

/** Returns the addresses on which the node listens. */
export function ownAddresses({ listenClient, listenMetrics, listenPeer }: NodeOptions): ListenAddress[] {
  return [listenPeer, listenClient, ...(listenMetrics === undefined ? [] : [listenMetrics])];
}

/** Looks up the host names on which the node listens. A name that gets no answer keeps its last address (C25). */
export async function withOwnAddresses(options: NodeOptions): Promise<NodeOptions> {
  const resolved = async (address: ListenAddress): Promise<ListenAddress> => {
    if (isIP(address.host) !== 0 || address.host === "localhost") return address;
    const lastKnown = readAddresses(options.dataDir).get(address.host);
    const ip = await new Promise<string | undefined>((resolve) => {
      const timer = lastKnown === undefined ? undefined : setTimeout(() => resolve(lastKnown), PATIENCE_MS);
      void systemLookup(address.host, false)
        .then(
          ([first]) => resolve(first?.address),
          () => resolve(lastKnown),
        )
        .finally(() => timer && clearTimeout(timer));
    });
    return ip === undefined ? address : { ...address, ip };
  };
  const [listenPeer = options.listenPeer, listenClient = options.listenClient, listenMetrics] =
    await Promise.all(ownAddresses(options).map(resolved));
  return { ...options, listenPeer, listenClient, ...(listenMetrics && { listenMetrics }) };
}
