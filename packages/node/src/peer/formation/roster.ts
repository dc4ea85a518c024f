import type { LeaderHint } from "@raftkv/protocol";
import type { PeerIdentity } from "@raftkv/protocol/peer";
import { serverId } from "raft-ts";
import type { Configuration, MemberEntry, Term } from "raft-ts";
import { saveRecord } from "../../data-dir/identity.js";
import type { MemberRecord, NodeRecord } from "../../data-dir/records/node-record.js";
import type { NodeOptions } from "../../settings/node-options.js";
import { FoundingHold } from "./founding-hold.js";
import { isSame, withUncommitted } from "./member-lists.js";
import type { Members } from "./member-lists.js";
import { entriesOf, recordsOf, withKnownClients } from "./member-records.js";
import { PeerRefusals } from "./peer-refusals.js";

const NONE: Members = { members: [], membersIndex: 0 };

export interface RosterContext {
  /** Called when the members or their addresses have changed. */
  readonly onMembers: () => void;
  readonly onRemoved: () => void;
}

/**
 * Keeps this node's record and its members, which come from the log's configuration (R21). The newest committed list is
 * stored in node.json and sent in every handshake, so that a joining or outdated node can find the others.
 */
export class Roster {
  /** Blocks the founding of a cluster while a backup may have to be restored (B10). */
  readonly hold = new FoundingHold();
  readonly refusals: PeerRefusals;
  /** Whether this server is a voter in the newest configuration that it knows to be committed. */
  isVoter = false;
  /** The number of voters, once the group is open and if this server is one of them. Otherwise 0. */
  protected voters = 0;
  readonly #dataDir: string;
  readonly #context: RosterContext;
  #record: NodeRecord;
  /** The members of the current configuration, while it is uncommitted. */
  #uncommitted: Members = NONE;
  /** The ids of removed servers, according to the committed configuration. */
  #removed: ReadonlySet<string> = new Set();

  constructor(options: NodeOptions, record: NodeRecord, context: RosterContext) {
    this.refusals = new PeerRefusals(options.auto === true);
    this.#dataDir = options.dataDir;
    this.#context = context;
    this.#record = record;
  }

  get record(): NodeRecord {
    return this.#record;
  }

  get formed(): boolean {
    return this.#record.clusterId !== null;
  }

  /** The members of the current configuration. While it is uncommitted, the previous members are included too. */
  get members(): readonly MemberRecord[] {
    return withUncommitted(this.#record.members, this.#uncommitted.members);
  }

  member(id: string): MemberRecord | null {
    return this.members.find((member) => member.serverId === id) ?? null;
  }

  /** Returns the leader hint that directs clients to `server`, or null if its client address is unknown. */
  hintOf(server: string, term: Term): LeaderHint | null {
    const { client = null, name = "" } = this.member(server) ?? {};
    return client === null ? null : { name, address: client, term };
  }

  serverIdOf(name: string): string | null {
    return this.members.find((member) => member.name === name)?.serverId ?? null;
  }

  /** Whether the server's removal is known to be committed. */
  wasRemoved(id: string): boolean {
    return this.#removed.has(id);
  }

  entries(): MemberEntry[] {
    return entriesOf(this.#record.members);
  }

  /** Durably records that this server is about to take part in Raft, so that it never restarts without its log. */
  begun(): void {
    if (!this.#record.begun) this.save({ ...this.#record, begun: true });
  }

  /**
   * Handles a configuration that has taken effect or been committed (R21). A configuration that is older than the
   * member list learned from peers is ignored. A node replays such old configurations while it catches up.
   */
  configured(
    configuration: Pick<Configuration, "directory" | "voters">,
    index: number,
    isCommitted: boolean,
  ): void {
    const ownId = serverId(this.#record.serverId);
    if (isCommitted) this.isVoter = configuration.voters.includes(ownId);
    this.voters = configuration.voters.includes(ownId) ? configuration.voters.length : 0;
    const directory = configuration.directory ?? null;
    if (directory === null) {
      this.#forgetUncommitted();
      return;
    }
    if (isCommitted) {
      this.#removed = new Set(directory.removed);
      if (directory.removed.includes(ownId)) {
        this.#context.onRemoved();
        return;
      }
    }
    if (index < this.#record.membersIndex) {
      this.#forgetUncommitted();
      return;
    }
    const members = withKnownClients(recordsOf(directory.members), this.members);
    this.#uncommitted = isCommitted ? NONE : { members, membersIndex: index };
    if (isCommitted && !isSame(this.#record, { members, membersIndex: index }))
      this.save({ ...this.#record, members, membersIndex: index });
    this.#context.onMembers();
  }

  /** Durably records that this server was removed, so that it never serves again. */
  removed(): void {
    if (!this.#record.removed) this.save({ ...this.#record, removed: true });
  }

  /**
   * Durably marks the data directory as an outdated copy (R27). The mark is needed because the peer that supplied the
   * evidence may be down when this node next starts.
   */
  foundOlder(evidence: string): void {
    if (this.#record.olderCopy === undefined) this.save({ ...this.#record, olderCopy: evidence });
  }

  /** Stores the cluster and the committed member list of a peer's handshake. */
  protected take({ clusterId, members, membersIndex }: PeerIdentity, start: NodeRecord["start"]): void {
    const adopted = withKnownClients(members, this.members);
    this.save({ ...this.#record, clusterId, members: adopted, membersIndex, start });
    // A committed member list at the same or a later index supersedes the uncommitted one.
    if (membersIndex >= this.#uncommitted.membersIndex) this.#uncommitted = NONE;
    this.#context.onMembers();
  }

  /** Drops the member list of a configuration entry that was truncated (R21). */
  #forgetUncommitted(): void {
    if (this.#uncommitted === NONE) return;
    this.#uncommitted = NONE;
    this.#context.onMembers();
  }

  protected save(record: NodeRecord): void {
    saveRecord(this.#dataDir, record);
    if (record.clusterId !== this.#record.clusterId) this.refusals.clear();
    this.#record = record;
  }
}
