import { CLIENT_PORT, PEER_PORT } from "./cluster.js";
import type { SimulatedCluster } from "./cluster.js";

/**
 * Adds a load balancer that passes each connection to one node, as a Kubernetes Service does, and returns its address.
 * @param choose picks a member among those that listen. The default deals the connections in turn.
 */
export function addBalancer(
  cluster: SimulatedCluster,
  choose: (listening: readonly string[], connections: number) => string | undefined = inTurn,
): string {
  const { listeners } = cluster.world.network;
  const machine = cluster.newMachine("balancer");
  const address = `${machine.address}:${CLIENT_PORT}`;
  let connections = 0;
  listeners.set(address, {
    machine,
    accept(remote) {
      const listening = cluster.names.filter((name) => listeners.has(cluster.endpoint(name)));
      const name = choose(listening, connections);
      connections += 1;
      return name === undefined ? null : (listeners.get(cluster.endpoint(name))?.accept(remote) ?? null);
    },
  });
  return address;
}

/**
 * Adds a stable peer address that leads to the machine which `behind` names, and returns it. Like NAT, it lets
 * connections hang while that machine has no power.
 */
export function addPeerProxy(cluster: SimulatedCluster, behind: () => string): string {
  const { listeners } = cluster.world.network;
  const machine = cluster.newMachine("proxy");
  const address = `${machine.address}:${PEER_PORT}`;
  listeners.set(address, {
    machine,
    accept(remote) {
      remote.remote = cluster.machine(behind());
      return listeners.get(cluster.peer(behind()))?.accept(remote) ?? null;
    },
  });
  return address;
}

/** Returns an address that refuses every connection, or with `isSilent` one that never answers. */
export function deadAddress(cluster: SimulatedCluster, isSilent: boolean): string {
  const machine = cluster.newMachine("nowhere");
  machine.isOn = !isSilent;
  return `${machine.address}:${CLIENT_PORT}`;
}

function inTurn(listening: readonly string[], connections: number): string | undefined {
  return listening[connections % listening.length];
}
