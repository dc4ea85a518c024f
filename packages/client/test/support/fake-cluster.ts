import type { Client, ConnectOptions } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { FakeNode } from "./fake-node.js";
import { FakeState } from "./fake-state.js";
import { connected } from "./help.js";

/** Nodes over one state, the first of which leads. */
export interface FakeCluster {
  /** Gives a client whose calls give up after a second. That is the deadline of `connect` too, which is therefore repeated. */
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
