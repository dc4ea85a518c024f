import { until } from "@raftkv/kit";
import type { FakeCluster } from "./fake-cluster.js";

/** Requests that the leader has received but not yet executed, oldest first. */
export interface HeldRequests {
  /** Resolves once at least `count` requests are held. */
  arrived(count: number): Promise<unknown>;
  /** Executes and answers the oldest `count` requests. */
  serve(count: number): void;
  /** Discards the oldest `count` requests. */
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
