import { drillOf, firstDrillPort, hasDrill, hasUsualAddress } from "../data-dir/drill.js";
import { readRecord } from "../data-dir/identity.js";
import type { NodeRecord } from "../data-dir/records/node-record.js";
import { tryAddress } from "../net/try-addresses.js";
import { ownAddresses } from "../peer/own-addresses.js";
import { parseHostPort } from "../settings/host-port.js";
import { ConfigurationError } from "../settings/settings.js";
import type { Sources } from "./survey.js";

const TRIES = 20;

/** Returns a free port at which production's clients expect no member (R40). */
export async function chooseDrillPort(
  { drillPort, options }: Pick<Sources, "drillPort" | "options">,
  { members }: NodeRecord,
): Promise<number> {
  const listed = members.flatMap(({ client, peer }) => [parseHostPort(client ?? ""), parseHostPort(peer)]);
  const taken = [...ownAddresses(options), ...listed].map((address) => address?.port);
  const isFree = async (port: number): Promise<boolean> =>
    !taken.includes(port) &&
    tryAddress({ ...options.listenClient, port }).then(
      () => true,
      () => false,
    );
  if (drillPort === undefined) {
    const first = firstDrillPort(options.listenClient);
    for (let port = first; port < first + TRIES; port += 1) if (await isFree(port)) return port;
    // The first port is taken untried, because this command may run where it cannot listen, as in its own container.
    return first;
  }
  const refusal = (allowed: string): Error =>
    new ConfigurationError("--drill-port", String(drillPort), allowed);
  if (!hasUsualAddress(options))
    throw refusal("left out, because the settings already name a new client address");
  if (!(await isFree(drillPort))) throw refusal("a free port that no member uses");
  return drillPort;
}

/** A drill that 0.9.0 has begun has recorded no port, so it takes a free one at each start. */
export async function unrecordedDrillPort(options: Sources["options"]): Promise<number | undefined> {
  const { dataDir } = options;
  if (!hasDrill(dataDir) || readRecord(drillOf(dataDir)).drillPort !== undefined) return undefined;
  return chooseDrillPort({ options }, readRecord(dataDir));
}
