import type { StateMachine } from "@raftkv/fsm";
import type { ServiceConnection, Service, Read, RequestRefusal } from "@raftkv/node";
import { setTimeout } from "@raftkv/protocol/timers";
import { Identities } from "../auth/identities.js";
import type { Identity } from "../auth/identities.js";
import { memberIdOf } from "../cluster/member-ids.js";
import type { Call } from "../grpc/call.js";
import type { Status } from "../grpc/status.js";
import { toId } from "../wire/index.js";
import type { Id, ResponseHeader } from "../wire/index.js";
import { statusOf } from "./errors.js";

const READ_AGAIN_MS = 50;

export type CallOfClient = Pick<Call<unknown>, "connection" | "context" | "isOver">;

/** This node as etcd's clients see it, and what all services share. */
export class LocalMember {
  readonly node: Service;
  #ownLink: ServiceConnection | null = null;
  #machine: StateMachine | null = null;
  #id: Id = 0;
  #clusterId: Id = 0;

  constructor(node: Service) {
    this.node = node;
  }

  get id(): Id {
    const { options, serverId } = this.node;
    if (this.#id === 0) this.#id = memberIdOf({ name: options.name, serverId });
    return this.#id;
  }

  /** The one that was seen last, since none is lent for the moment in which a snapshot is installed. Null at a witness. */
  get machine(): StateMachine | null {
    this.#machine = this.node.data()?.machine ?? this.#machine;
    return this.#machine;
  }

  /** For requests that belong to no client, or must be finished when their client has left. It is nobody's until `as` says whose. */
  get ownLink(): ServiceConnection {
    this.#ownLink ??= this.node.connect({ unsentBytes: 0, onFull: () => undefined });
    return this.#ownLink;
  }

  header(revision: number = this.node.revision): ResponseHeader {
    const { node } = this;
    if (this.#clusterId === 0 && node.clusterId !== null)
      this.#clusterId = toId(BigInt(`0x${node.clusterId.slice(0, 16)}`));
    return { cluster_id: this.#clusterId, member_id: this.id, revision, raft_term: node.term };
  }

  identitiesOf({ connection }: CallOfClient): Identities {
    connection.context ??= new Identities(this.node, connection);
    return connection.context as Identities;
  }

  /** As the login gate has found it. */
  identityOf(call: CallOfClient): Identity {
    return (call.context as Identity | null) ?? this.identitiesOf(call).own;
  }

  linkOf(call: CallOfClient): ServiceConnection {
    return this.identityOf(call).link;
  }

  /**
   * The node refuses the reads of a client that has much left to read (C7). etcd's clients do not ask again, so the read waits. Returns
   * false if the refusal has another reason.
   */
  readsLater<Result>(call: CallOfClient, refusal: RequestRefusal, read: Read<Result>): boolean {
    if (refusal.code !== "OVERLOADED" || call.connection.unsentBytes === 0) return false;
    setTimeout(() => {
      if (!call.isOver) this.linkOf(call).query(read);
    }, READ_AGAIN_MS);
    return true;
  }

  statusOf(refusal: { readonly code: string; readonly message: string }): Status {
    return statusOf(refusal, this.node.leader !== null);
  }
}
