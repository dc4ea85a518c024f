import type { ClientLoads, Limits, MemberInfo } from "@raftkv/protocol";
import { clearTimeout, performance, setTimeout, type Timer } from "@raftkv/base/timers";
import type { SaveWishes, TakePiece } from "../group/snapshot/save.js";
import { readRefusal, readableData } from "../group/serving.js";
import type { RequestRefusal } from "../base/refusals.js";
import { NOT_SHOWN, overloaded } from "../base/refusals.js";
import type { NodeCondition } from "./node-condition.js";
import type { NodeStatus } from "./status.js";
import type { Logger } from "../log-lines/logger.js";
import type { RequestBodies } from "../net/request-bodies.js";
import type { Formation } from "../peer/formation/formation.js";
import type { Serving } from "../group/serving.js";
import { VERSION } from "../base/version.js";
import { ANONYMOUS } from "../auth/login.js";
import type { Login } from "../auth/login.js";
import { snapshotRefusal } from "../auth/snapshot-guard.js";
import type { Authenticator } from "../auth/authenticator.js";
import type { NodeOptions } from "../settings/node-options.js";
import { ClientState, Connection } from "./connection.js";
import type { ConnectionOptions } from "./connection.js";
import type { MemberVitals, ServiceClient, ServiceConnection, ServiceData, Service } from "./service.js";
import type { VitalsExchange } from "./vitals/vitals-exchange.js";

export interface NodeServiceOptions extends ConnectionOptions {
  readonly options: NodeOptions;
  readonly formation: Formation;
  readonly logger: Logger;
  readonly condition: NodeCondition;
  /** Returns null before the cluster has formed and after this node has failed (W1). */
  readonly serving: () => Serving | null;
  readonly group: () => Serving["group"] | null;
  readonly status: (hash: boolean | number) => Promise<NodeStatus>;
  readonly vitals: VitalsExchange;
  readonly bodies: RequestBodies;
  readonly onFailed: (error: unknown) => void;
}

/** The reader of request bodies is for raftkv's own protocols, and is therefore not a member of `Service`. */
export function bodiesOf(service: Service): RequestBodies {
  return (service as NodeService).bodies;
}

/** Asks every member for the load of its clients. Only root may see the result (A10). */
export function clientsOf(service: Service): Promise<ClientLoads> {
  return (service as NodeService).clients();
}

/** Asks every member who holds what. Only root may see the result (A10). */
export function holdersOf(service: Service): ReturnType<VitalsExchange["holders"]> {
  return (service as NodeService).allHolders();
}

export function conditionOf(service: Service): NodeCondition {
  return (service as NodeService).condition;
}

/** Implements `Service`, the interface through which protocols use the node. service.ts documents its members. */
export class NodeService implements Service {
  readonly options: NodeOptions;
  readonly limits: Limits;
  readonly logger: Logger;
  readonly auth: Authenticator;
  readonly bodies: RequestBodies;
  readonly condition: NodeCondition;
  readonly ledger: ConnectionOptions["ledger"];
  readonly #parts: NodeServiceOptions;

  constructor(parts: NodeServiceOptions) {
    this.options = parts.options;
    this.limits = parts.limits;
    this.logger = parts.logger;
    this.auth = parts.authority;
    this.bodies = parts.bodies;
    this.condition = parts.condition;
    this.ledger = parts.ledger;
    this.#parts = parts;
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
    const { forwarder, serving, watches } = this.#parts;
    return Math.max(serving()?.store?.revision ?? watches.publishedRevision, forwarder.answered.revision);
  }

  get leader(): Service["leader"] {
    const leader = this.#parts.serving()?.group.leader ?? null;
    const serverId = leader === null ? null : this.#parts.formation.serverIdOf(leader.name);
    if (leader === null || serverId === null) return null;
    // The fields are listed because `{ ...leader, serverId }` takes about 15 µs, and this getter runs at every tick.
    return { name: leader.name, address: leader.address, term: leader.term, serverId };
  }

  get leads(): boolean {
    return this.#parts.serving()?.group.leads === true;
  }

  data(): ServiceData | null {
    return readableData(this.#parts.serving());
  }

  members(): readonly MemberInfo[] {
    return this.#parts.group()?.members.list() ?? [];
  }

  status(hash: boolean | number): Promise<NodeStatus> {
    return this.#parts.status(hash);
  }

  vitals(seconds: number): Promise<readonly MemberVitals[]> {
    return this.#parts.vitals.gather(seconds);
  }

  clients(): Promise<ClientLoads> {
    return this.#parts.vitals.clients();
  }

  allHolders(): ReturnType<VitalsExchange["holders"]> {
    return this.#parts.vitals.holders();
  }

  async saveSnapshot(
    write: (bytes: Uint8Array) => Promise<void>,
    login: Login = ANONYMOUS,
  ): Promise<RequestRefusal | null> {
    if (!(await this.#waitForAnsweredWrites())) return NOT_SHOWN;
    const take: TakePiece = (bytes) => withIdleTimeout(this.options.snapshotIdleMs, write(bytes));
    return this.save(take, () => snapshotRefusal(this.#parts.authority, () => login));
  }

  /**
   * Streams a snapshot of this node's state to `take`. `whyNot` authorizes the request once the snapshot is open, as
   * permissions may change (A2).
   */
  async save(
    take: TakePiece,
    whyNot: () => Promise<RequestRefusal | null>,
    wishes: SaveWishes = {},
  ): Promise<RequestRefusal | null> {
    const serving = this.#parts.serving();
    if (serving === null || serving.data === null || serving.store === null)
      return readRefusal(serving, this.#parts.whyNot);
    const savedAt = new Date().toISOString();
    const about = { clusterId: this.clusterId ?? "", node: this.options.name, version: VERSION, savedAt };
    let refusal: RequestRefusal | null = null;
    const isAllowed = async (): Promise<boolean> => (refusal = await whyNot()) === null;
    // `save` returns false only if too many saves are running. A denied save returns true, with `refusal` set.
    if (await serving.data.snapshots.save(about, take, isAllowed, wishes)) return refusal;
    return overloaded("this node is saving too many snapshots at once: try again later");
  }

  connect(client: ServiceClient): ServiceConnection {
    return new Connection(new ClientState(this.#parts, client), ANONYMOUS);
  }

  fail(error: unknown): void {
    this.#parts.onFailed(error);
  }

  /** Waits until this node has applied the writes that it has acknowledged. Resolves with false on timeout (C10). */
  #waitForAnsweredWrites(): Promise<boolean> {
    const { forwarder, requestTimeoutMs } = this.#parts;
    return new Promise((resolve) => {
      forwarder.answered.whenApplied(
        performance.now() + requestTimeoutMs,
        () => resolve(true),
        () => resolve(false),
      );
    });
  }
}

async function withIdleTimeout(ms: number, writing: Promise<void>): Promise<void> {
  let timer: Timer | undefined;
  const timeout = new Promise<never>((_resolve, reject) => {
    timer = setTimeout(() => reject(new Error(`the snapshot's receiver read nothing for ${ms} ms`)), ms);
    timer.unref();
  });
  await Promise.race([writing, timeout]).finally(() => clearTimeout(timer));
}
