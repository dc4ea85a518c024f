import type { Client, ConnectOptions } from "@raftkv/client";
import type { Random } from "@raftkv/kit";
import { addBalancer, deadAddress } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { Load } from "@raftkv/jepsen-lite/run/load";
import type { Library } from "@raftkv/jepsen-lite/run/load";

/** The clients' process never stands still, so a call may overrun its deadline only by a few turns of the event loop. */
const LATE_MS_MAX = 20;
/** A lock request that gives up waits half a second for its lease to be revoked. */
const LEAVING_MS = 500;
/** These calls have a deadline for each page or attempt or none at all, or run the caller's code. */
const UNTIMED = new Set(["getRange", "history", "register", "revert", "stm", "undelete", "undo", "withLock"]);
/** In this share of the seeds, the client library gets the address of a load balancer and no other (C13). */
const ONE_ADDRESS_SHARE = 0.25;

/** A load whose clients have the cluster's login and settings that the seed draws. */
export class SimulatedLoad extends Load {
  readonly #cluster: SimulatedCluster;
  readonly #random: Random;
  readonly #oneAddress: string | null;

  constructor(cluster: SimulatedCluster, random: Random) {
    super(() => cluster.endpoints, 0);
    this.#cluster = cluster;
    this.#random = random;
    this.#oneAddress = random.chance(ONE_ADDRESS_SHARE) ? drawOneAddress(cluster, random) : null;
  }

  /** A client with its own timeout keeps the defaults, because its workload may rely on getting every answer. */
  override client(
    options: Partial<ConnectOptions> = {},
    endpoints?: () => readonly string[],
    library?: Library,
  ): Promise<Client> {
    const drawn = options.timeoutMs === undefined ? drawSettings(this.#random) : {};
    const only = this.#oneAddress === null ? {} : { endpoints: [this.#oneAddress] };
    const onMixedClusters = (reason: Error): void => this.#cluster.world.fail(reason);
    return super.client(
      { ...this.#cluster.login, onMixedClusters, ...drawn, ...options, ...only },
      endpoints,
      library,
    );
  }

  /** @throws {Error} a call has ended after its deadline. */
  checkDeadlines(): void {
    for (const { dueMs, endMs, name, timeoutMs } of this.deadlines.overdue) {
      if (UNTIMED.has(name) || endMs - dueMs <= LATE_MS_MAX + (name === "lock" ? LEAVING_MS : 0)) continue;
      throw new Error(`a ${name} with ${timeoutMs} ms has ended ${Math.round(endMs - dueMs)} ms too late`);
    }
  }
}

/** Adds a balancer, and chooses the address that the nodes advertise. The nodes must not have started yet. */
function drawOneAddress(cluster: SimulatedCluster, random: Random): string {
  // A port-forward stays with one node for as long as that node listens.
  const address = random.chance(0.7) ? addBalancer(cluster) : addBalancer(cluster, (names) => names.at(-1));
  const advertiseClient = random.pick([
    null,
    address,
    deadAddress(cluster, false),
    deadAddress(cluster, true),
  ]);
  if (advertiseClient !== null)
    for (const name of cluster.names) cluster.configure(name, { advertiseClient });
  cluster.world.tell(
    "fault",
    `the clients know only ${address}, and the nodes advertise ${advertiseClient ?? "their own"}`,
  );
  return address;
}

/** Some clients have no session, or one so short that a fault can end it. */
function drawSettings(random: Random): Partial<ConnectOptions> {
  return {
    sessions: random.chance(0.75),
    sessionTtlMs: random.pick([500, 1_000, 60_000]),
    silenceTimeoutMs: random.pick([500, 2_500]),
    connectTimeoutMs: random.pick([500, 2_000]),
    headStartMs: random.pick([1, 150]),
    maxBufferedBytes: random.pick([64, 2 ** 20]),
    maxFrameBytes: random.pick([2 ** 22, 2 ** 26]),
    clientName: `client-${random.below(100)}`,
  };
}
