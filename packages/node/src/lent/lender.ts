import type { Limits, MemberInfo } from "@raftkv/protocol";
import { performance } from "@raftkv/protocol/timers";
import { readRefusal, readableData } from "../client/serving.js";
import type { RequestRefusal } from "../group/writes/log-proposal.js";
import { NOT_SHOWN, overloaded } from "../group/writes/refusals.js";
import type { NodeStatus } from "../http/status.js";
import type { Logger } from "../log-lines/logger.js";
import type { Formation } from "../peer/formation.js";
import type { Serving } from "../serving.js";
import { unreadBytesMax } from "../settings/limits.js";
import type { NodeOptions } from "../settings/options.js";
import { VERSION } from "../version.js";
import { ANONYMOUS } from "../auth/login.js";
import type { Login } from "../auth/login.js";
import { snapshotRefusal } from "../auth/snapshot-guard.js";
import type { LentAuth } from "./lent-auth.js";
import { LoggedIn } from "./logged-in.js";
import { Connection } from "./connection.js";
import type { ConnectionOptions } from "./connection.js";
import type { LentClient, LentConnection, LentData, LentNode } from "./lent-node.js";

export interface LenderOptions extends Omit<
  ConnectionOptions,
  "answered" | "requestTimeoutMs" | "unreadBytesMax"
> {
  readonly options: NodeOptions;
  readonly formation: Formation;
  readonly logger: Logger;
  /** What serves; null while the cluster has not formed, and once this node is broken (W1). */
  readonly serving: () => Serving | null;
  readonly status: (hash: boolean | number) => Promise<NodeStatus>;
}

/** Lends this node to another protocol. */
export class Lender implements LentNode {
  readonly options: NodeOptions;
  readonly limits: Limits;
  readonly logger: Logger;
  readonly auth: LentAuth;
  readonly #parts: LenderOptions & ConnectionOptions;

  constructor(parts: LenderOptions) {
    const { forwarder, limits, logger, options } = parts;
    this.options = options;
    this.limits = limits;
    this.logger = logger;
    this.auth = parts.authority;
    const { requestTimeoutMs } = options;
    this.#parts = {
      ...parts,
      requestTimeoutMs,
      unreadBytesMax: unreadBytesMax(options),
      answered: forwarder.answered,
    };
  }

  get clusterId(): string | null {
    return this.#parts.formation.record.clusterId;
  }

  get serverId(): string {
    return this.#parts.formation.record.serverId;
  }

  get term(): number {
    return this.#parts.serving()?.group.term ?? 0;
  }

  get revision(): number {
    const { answered, serving, watches } = this.#parts;
    return Math.max(serving()?.store?.revision ?? watches.told, answered.revision);
  }

  get leader(): LentNode["leader"] {
    const leader = this.#parts.serving()?.group.leader ?? null;
    const serverId = leader === null ? null : this.#parts.formation.serverIdOf(leader.name);
    if (leader === null || serverId === null) return null;
    // This is asked at every tick, and a spread with a further field costs V8 some 15 µs.
    return { name: leader.name, address: leader.address, term: leader.term, serverId };
  }

  get leads(): boolean {
    return this.#parts.serving()?.group.leads === true;
  }

  data(): LentData | null {
    return readableData(this.#parts.serving());
  }

  members(): readonly MemberInfo[] {
    return this.#parts.serving()?.group.members.list() ?? [];
  }

  status(hash: boolean | number): Promise<NodeStatus> {
    return this.#parts.status(hash);
  }

  async saveSnapshot(
    write: (bytes: Uint8Array) => Promise<void>,
    login: Login = ANONYMOUS,
  ): Promise<RequestRefusal | null> {
    if (!(await this.#hasAnsweredWrites())) return NOT_SHOWN;
    const serving = this.#parts.serving();
    if (serving === null || serving.data === null || serving.store === null)
      return readRefusal(serving, this.#parts.whyNot);
    const savedAt = new Date().toISOString();
    const about = { clusterId: this.clusterId ?? "", node: this.options.name, version: VERSION, savedAt };
    let refusal: RequestRefusal | null = null;
    const isAllowed = async (): Promise<boolean> => {
      refusal = await snapshotRefusal(this.#parts.authority, () => login);
      return refusal === null;
    };
    if (await serving.data.snapshots.save(about, write, isAllowed)) return refusal;
    return overloaded("this node saves as many snapshots as it may at one time: ask later");
  }

  connect(client: LentClient): LentConnection {
    return new LoggedIn(new Connection(this.#parts, client), this.#parts.authority, ANONYMOUS);
  }

  fail(error: unknown): void {
    this.#parts.onFailed(error);
  }

  /** Resolves with false if this node does not apply in time the writes that it has answered (C10). */
  #hasAnsweredWrites(): Promise<boolean> {
    const { answered, requestTimeoutMs } = this.#parts;
    return new Promise((resolve) => {
      answered.whenApplied(
        performance.now() + requestTimeoutMs,
        () => resolve(true),
        () => resolve(false),
      );
    });
  }
}
