import type { StateMachine } from "@raftkv/fsm";
import type { ServiceConnection, Service, Read, RequestRefusal } from "@raftkv/node";
import { ElectionWait, conditionOf } from "@raftkv/node";
import { setTimeout } from "@raftkv/base/timers";
import { Identities } from "./identities.js";
import type { Identity } from "./identities.js";
import { memberIdOf } from "./member-ids.js";
import type { Call } from "../calls/call.js";
import type { Status } from "../wire/status.js";
import { ResponseHeader, encode, toId } from "../wire/index.js";
import type { Id } from "../wire/index.js";
import { statusOf } from "../wire/errors.js";

const READ_RETRY_MS = 50;

export type ClientCall = Pick<Call<unknown>, "connection" | "context" | "deadlineMs" | "isOver" | "metadata">;

/** With the header `hasleader`, an etcd client asks for an error instead of a wait while there is no leader. */
export const requiresLeader = (call: ClientCall): boolean => call.metadata("hasleader") === "true";

/** This node as etcd's clients see it. It also holds the state that all the etcd services share. */
export class LocalMember {
  readonly node: Service;
  readonly condition: ReturnType<typeof conditionOf>;
  readonly #election: ElectionWait;
  #ownLink: ServiceConnection | null = null;
  #machine: StateMachine | null = null;
  #id: Id = 0;
  #clusterId: Id = 0;
  #lastHeader: { readonly revision: number; readonly term: number; readonly bytes: Uint8Array } | null = null;

  constructor(node: Service) {
    this.node = node;
    this.condition = conditionOf(node);
    this.#election = new ElectionWait(node);
  }

  get id(): Id {
    const { options, serverId } = this.node;
    if (this.#id === 0) this.#id = memberIdOf({ name: options.name, serverId });
    return this.#id;
  }

  /** The state machine, or null on a witness. During a snapshot install, the old state machine is returned. */
  get machine(): StateMachine | null {
    this.#machine = this.node.data()?.machine ?? this.#machine;
    return this.#machine;
  }

  /** The service connection for requests that have no client or must outlive their client. */
  get ownLink(): ServiceConnection {
    this.#ownLink ??= this.node.connect({ name: "etcd", unsentBytes: 0, onFull: () => undefined });
    return this.#ownLink;
  }

  header(revision: number = this.node.revision): ResponseHeader {
    const { node } = this;
    if (this.#clusterId === 0 && node.clusterId !== null)
      this.#clusterId = toId(BigInt(`0x${node.clusterId.slice(0, 16)}`));
    return { cluster_id: this.#clusterId, member_id: this.id, revision, raft_term: node.term };
  }

  /** Returns `header(revision)` encoded. The responses of all watches to one write share it. */
  encodedHeader(revision: number): Uint8Array {
    const { term } = this.node;
    if (this.#lastHeader?.revision !== revision || this.#lastHeader.term !== term)
      this.#lastHeader = { revision, term, bytes: encode(ResponseHeader, this.header(revision)) };
    return this.#lastHeader.bytes;
  }

  identitiesOf({ connection }: ClientCall): Identities {
    connection.context ??= new Identities(this.node, connection);
    return connection.context as Identities;
  }

  /** Returns the identity that the login gate stored in the call, or the connection's own identity. */
  identityOf(call: ClientCall): Identity {
    return (call.context as Identity | null) ?? this.identitiesOf(call).own;
  }

  linkOf(call: ClientCall): ServiceConnection {
    return this.identityOf(call).link;
  }

  /**
   * Schedules a retry of a read that was refused during an election (E4) or because of too much unread data (C7), since
   * etcd's clients do not retry. Returns false if the read must fail.
   */
  retryReadLater<Result>(call: ClientCall, refusal: RequestRefusal, read: Read<Result>): boolean {
    // `again` runs no read for a call that has ended, so such a read fails at once instead of waiting in vain.
    if (call.isOver) return false;
    const again = (): void => (call.isOver ? read.refused(refusal) : this.linkOf(call).query(read, call));
    // OVERLOADED with unsent data may pass as the client reads on, so it is retried after a pause. Any other refusal is
    // retried only if `willRetry` finds that the read lacked just a leader, and still has time.
    if (refusal.code !== "OVERLOADED" || call.connection.unsentBytes === 0)
      return !requiresLeader(call) && this.#election.willRetry(read, refusal, again);
    setTimeout(again, READ_RETRY_MS);
    return true;
  }

  /** The status of a call that the node's condition does not allow. */
  get unavailable(): Status {
    return this.statusOf({ code: "UNAVAILABLE", message: this.condition.whyNot });
  }

  statusOf(refusal: { readonly code: string; readonly message: string }): Status {
    return statusOf(refusal, this.node.leader !== null);
  }
}
