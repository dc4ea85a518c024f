import { until } from "@raftkv/kit";
import type { FakeCluster } from "./fake-cluster.js";

/** Requests that have come to the leader and that it has not looked at yet, oldest first. */
export interface HeldRequests {
  /** Resolves when so many are held. */
  arrived(count: number): Promise<unknown>;
  /** Carries the oldest ones out, and answers them. */
  serve(count: number): void;
  /** The oldest ones are lost. */
  drop(count: number): void;
  /** Stops holding requests, so that later ones are served immediately. */
  stop(): void;
}

/** Makes the leader hold back all requests of one operation, so that a test can have several under way at a time. */
export function holdBack({ leader, state }: FakeCluster, op: number): HeldRequests {
  const script = state.script();
  const held: (() => void)[] = [];
  leader.script = (request, node, origin) => {
    if (request.op !== op) return script(request, node, origin);
    held.push(() => node.sendReplies([script(request, node, origin)!]));
    return null;
  };
  return {
    arrived: (count) => until(`${count} requests are held`, () => held.length >= count),
    serve: (count) => held.splice(0, count).forEach((answer) => answer()),
    drop: (count) => void held.splice(0, count),
    stop: () => {
      leader.script = script;
    },
  };
}
