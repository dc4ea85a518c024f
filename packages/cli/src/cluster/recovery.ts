import type { NodeStatus } from "@raftkv/node";
import type { Tls } from "../connect/tls.js";
import { nodeLogPath } from "./directory.js";
import type { ClusterNode } from "./directory.js";
import { lastProgress } from "./last-words.js";
import { probeStatus } from "./probe.js";
import type { StartedNode } from "./spawn.js";

/**
 * How far a node has come that was just started. While it reads its log it answers nobody, and says in its own log how far it
 * is; later it tells by its status what it has applied.
 */
export class Recovery {
  readonly node: ClusterNode;
  readonly #process: StartedNode;
  readonly #logPath: string;
  readonly #tls: Tls | null;
  #said: string | null = null;
  #status: NodeStatus | null = null;
  /** It shows its status to users only. */
  #isGuarded = false;

  /** @param tls how the node is asked; null: without TLS. */
  constructor(directory: string, node: ClusterNode, process: StartedNode, tls: Tls | null) {
    this.node = node;
    this.#process = process;
    this.#logPath = nodeLogPath(directory, node.name);
    this.#tls = tls;
  }

  async look(timeoutMs: number): Promise<void> {
    this.#said = lastProgress(this.#logPath, this.#process.logFromByte) ?? this.#said;
    const status = await probeStatus(this.node.client, { timeoutMs, tls: this.#tls });
    // Somebody else may have its port.
    if (status.ok && status.value.pid === this.#process.pid) this.#status = status.value;
    this.#isGuarded ||= !status.ok && status.denial !== undefined;
  }

  get hasEnded(): boolean {
    return this.#process.ended() !== null;
  }

  get listens(): boolean {
    return this.#status !== null || this.#isGuarded;
  }

  /** Whether its data directory was seen in use. */
  get isInUse(): boolean {
    return this.listens || this.#said !== null;
  }

  /** The members of the cluster, as this node knew them at the last look. */
  get members(): NodeStatus["members"] {
    return this.#status?.members ?? [];
  }

  /** Whether the cluster goes on without it. A node that missed its removal runs until a member tells it, and then ends. */
  isLeftOutOf(members: NodeStatus["members"]): boolean {
    const isThisNode = ({ name, serverId }: NodeStatus["members"][number]): boolean =>
      serverId === null ? name === this.node.name : serverId === this.#status?.serverId;
    return this.listens && members.length > 0 && !members.some(isThisNode);
  }

  /** Changes as long as the node comes further, and never goes back. */
  get mark(): string {
    return `${this.#said} ${this.#status?.appliedIndex}`;
  }

  /** `n1 read 120 of 400 segments of the log`; null when there is nothing to say. */
  get text(): string | null {
    const { name } = this.node;
    const { appliedIndex = 0, lastIndex = 0 } = this.#status ?? {};
    // Before its store is open it knows of no entries.
    if (lastIndex === 0) return this.#said === null ? null : `${name} ${this.#said}`;
    return appliedIndex < lastIndex ? `${name} applied the log up to ${appliedIndex} of ${lastIndex}` : null;
  }
}

/** One line for all that are still on their way; null when there is nothing to say. */
export function recoveryLine(recoveries: readonly Recovery[]): string | null {
  const texts = recoveries.flatMap(({ hasEnded, text }) => (hasEnded || text === null ? [] : [text]));
  return texts.length === 0 ? null : `recovering: ${texts.join("; ")}`;
}

/** One line for the nodes without which a cluster serves that answer nobody yet; null when there are none. */
export function lateLine(recoveries: readonly Recovery[]): string | null {
  const late = recoveries.filter(({ hasEnded, listens }) => !hasEnded && !listens);
  const texts = late.map(({ node, text }) => text ?? `${node.name} does not answer`);
  return texts.length === 0 ? null : `still starting: ${texts.join("; ")}`;
}
