import type { Client, ConnectOptions } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { FakeNode } from "./fake-node.js";
import { FakeState } from "./fake-state.js";
import { connected } from "./help.js";

/** Fake nodes that share one state. The first node leads. */
export interface FakeCluster {
  /**
   * Returns a client whose calls time out after a second. That limit also applies to `connect`, which is therefore
   * retried.
   */
  readonly connectImpatient: () => Promise<Client>;
  readonly state: FakeState;
  readonly nodes: readonly FakeNode[];
  readonly leader: FakeNode;
  readonly connect: (options?: Partial<ConnectOptions>) => Promise<Client>;
}

export async function fakeCluster(size = 1): Promise<FakeCluster> {
  const state = new FakeState();
  const nodes: FakeNode[] = [];
  for (let i = 1; i <= size; i += 1) nodes.push(await FakeNode.start({ name: `n${i}` }));
  const [leader, ...others] = nodes as [FakeNode, ...FakeNode[]];
  state.lead(leader, ...others);
  const endpoints = nodes.map((node) => node.address);
  const connect = (options = {}): Promise<Client> => connected({ endpoints, sessions: true, ...options });
  const connectImpatient = () => until("it is connected", () => connect({ timeoutMs: 1_000 }));
  return { state, nodes, leader, connect, connectImpatient };
}
