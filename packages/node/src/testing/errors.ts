import type { NodeStatus } from "../service/status.js";

/** A node of a test cluster has failed. `cause` is the node's own error. */
export class NodeFailedError extends Error {
  override readonly name = "NodeFailedError";
  readonly code = "NODE_FAILED";
  readonly node: string;

  constructor(node: string, cause: unknown) {
    const why = (cause as { readonly message?: string }).message ?? String(cause);
    super(`node ${node} of the test cluster failed: ${why}`, { cause });
    this.node = node;
  }
}

/** A test cluster did not elect a leader in time. The message lists the state of each node. */
export class NoLeaderError extends Error {
  override readonly name = "NoLeaderError";
  readonly code = "NO_LEADER";

  constructor(
    timeoutMs: number,
    names: readonly string[],
    statuses: readonly NodeStatus[],
    isolated: readonly string[] = [],
  ) {
    const states = names.map((name) => {
      const status = statuses.find((one) => one.name === name);
      return `${name}: ${status?.failure?.message ?? status?.role ?? (isolated.includes(name) ? "isolated" : "down")}`;
    });
    super(`no leader within ${timeoutMs} ms (${states.join(", ")})`);
  }
}
