import type { NodeStatus } from "@raftkv/node";
import type { Tls } from "../probe/tls.js";
import { nodeLogPath } from "../cluster-dir/directory.js";
import type { ClusterNode } from "../cluster-dir/directory.js";
import { lastProgress } from "./last-words.js";
import { probeStatus } from "../probe/probe.js";
import type { StartedNode } from "./spawn.js";

/**
 * Tracks the progress of a node that has just been started. While the node reads its write-ahead log it answers no
 * requests, so progress comes from `node.log`. After that, progress comes from the applied index in its status.
 */
export class Recovery {
  readonly node: ClusterNode;
  readonly #process: StartedNode;
  readonly #logPath: string;
  readonly #tls: Tls | null;
  #loggedProgress: string | null = null;
  #status: NodeStatus | null = null;
  /** Whether the node answers but requires a login for its status. */
  #needsLogin = false;

  constructor(directory: string, node: ClusterNode, process: StartedNode, tls: Tls | null) {
    this.node = node;
    this.#process = process;
    this.#logPath = nodeLogPath(directory, node.name);
    this.#tls = tls;
  }

  async poll(timeoutMs: number): Promise<void> {
    this.#loggedProgress = lastProgress(this.#logPath, this.#process.logFromByte) ?? this.#loggedProgress;
    const status = await probeStatus(this.node.client, { timeoutMs, tls: this.#tls });
    // The pid is compared because another process may be listening on the node's port.
    if (status.ok && status.value.pid === this.#process.pid) this.#status = status.value;
    this.#needsLogin ||= !status.ok && status.denial !== undefined;
  }

  get hasEnded(): boolean {
    return this.#process.ended() !== null;
  }

  get listens(): boolean {
    return this.#status !== null || this.#needsLogin;
  }

  /** Whether the node is known to have opened its data directory. */
  get isInUse(): boolean {
    return this.listens || this.#loggedProgress !== null;
  }

  get members(): NodeStatus["members"] {
    return this.#status?.members ?? [];
  }

  /** Checks whether the node answers although it is not in `members`. Such a node was removed and will soon exit. */
  isLeftOutOf(members: NodeStatus["members"]): boolean {
    const isThisNode = ({ name, serverId }: NodeStatus["members"][number]): boolean =>
      serverId === null ? name === this.node.name : serverId === this.#status?.serverId;
    return this.listens && members.length > 0 && !members.some(isThisNode);
  }

  /** A string that changes whenever the node makes progress. */
  get mark(): string {
    return `${this.#loggedProgress} ${this.#status?.appliedIndex}`;
  }

  /** A progress message such as `n1 read 120 of 400 segments of the log`, or null. */
  get text(): string | null {
    const { name } = this.node;
    const { appliedIndex = 0, lastIndex = 0 } = this.#status ?? {};
    // A node reports a last index of 0 until its store is open.
    if (lastIndex === 0) return this.#loggedProgress === null ? null : `${name} ${this.#loggedProgress}`;
    return appliedIndex < lastIndex ? `${name} applied the log up to ${appliedIndex} of ${lastIndex}` : null;
  }
}

/** Returns one line that describes all nodes that are still recovering, or null if there are none. */
export function recoveryLine(recoveries: readonly Recovery[]): string | null {
  const texts = recoveries.flatMap(({ hasEnded, text }) => (hasEnded || text === null ? [] : [text]));
  return texts.length === 0 ? null : `recovering: ${texts.join("; ")}`;
}

/** Returns one line that describes the running nodes that do not answer yet, or null if there are none. */
export function lateLine(recoveries: readonly Recovery[]): string | null {
  const late = recoveries.filter(({ hasEnded, listens }) => !hasEnded && !listens);
  const texts = late.map(({ node, text }) => text ?? `${node.name} does not answer`);
  return texts.length === 0 ? null : `still starting: ${texts.join("; ")}`;
}
