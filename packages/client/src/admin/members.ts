import type { LeaderHint, MemberInfo, MembersChange } from "@raftkv/protocol";
import { RaftKvError } from "@raftkv/protocol";
import { performance } from "@raftkv/base/timers";
import type { Call } from "../calls/call.js";
import { LeaderTransferCall, MemberChangeCall, MemberListCall } from "../calls/member-calls.js";
import { NO_OPTIONS, OptionNames } from "../options/option-names.js";
import { REQUEST_NAMES, isLinearizable, toText } from "../options/options.js";
import type { GetOptions, RequestOptions } from "../options/options.js";

/** The options of `members.add`. */
export interface AddMemberOptions extends RequestOptions {
  /** The `host:port` at which the other members reach the new member. */
  readonly peer: string;
  /** Adds a witness, which votes and stores the log but holds no data. Defaults to false. */
  readonly witness?: boolean | undefined;
  /** Keeps the member a learner until `promote`. By default it becomes a voter once it has nearly caught up. */
  readonly learner?: boolean | undefined;
}

/** The options of `members.promote` and `members.remove`. */
export interface ForcibleOptions extends RequestOptions {
  /** Makes the change even if too few of the resulting voters are alive. Defaults to false. */
  readonly force?: boolean | undefined;
}

/** The options of `members.list`. */
export type MemberListOptions = Pick<GetOptions, "consistency"> & RequestOptions;
/** The options of `members.update`. `peer` is the `host:port` at which the other members now reach the member. */
export type UpdateMemberOptions = RequestOptions & { readonly peer: string };
/** The options of `members.transferLeadership`. `to` is the name of the new leader. */
export type TransferOptions = RequestOptions & { readonly to?: string | undefined };

const LIST_OPTIONS = new OptionNames<MemberListOptions>(
  { ...REQUEST_NAMES, consistency: true },
  { ignores: ["force"] },
);
const ADD_OPTIONS = new OptionNames<AddMemberOptions>(
  { ...REQUEST_NAMES, peer: true, witness: true, learner: true },
  { ignores: ["force"] },
);
const FORCIBLE_OPTIONS = new OptionNames<ForcibleOptions>(
  { ...REQUEST_NAMES, force: true },
  { ignores: ["peer", "witness", "learner"], mayBeCallback: true },
);
const REPLACE_OPTIONS = new OptionNames<RequestOptions>(REQUEST_NAMES);
const UPDATE_OPTIONS = new OptionNames<UpdateMemberOptions>(
  { ...REQUEST_NAMES, peer: true },
  { ignores: ["force"] },
);
const TRANSFER_OPTIONS = new OptionNames<TransferOptions>(
  { ...REQUEST_NAMES, to: true },
  { ignores: ["force"] },
);

/**
 * Manages the cluster's members and leadership. Every method is safe to retry after an unknown outcome, because
 * requesting a change that is already in effect succeeds. Only `replace` would also replace the new server, if that has
 * joined and is down again. Membership changes resolve with the updated member list.
 */
export class Members {
  readonly #submit: (call: Call, options: RequestOptions) => Promise<unknown>;

  /** @internal Use `client.members`. */
  constructor(submit: (call: Call, options: RequestOptions) => Promise<unknown>) {
    this.#submit = submit;
  }

  /**
   * Lists the members with their liveness and lag, as seen by the leader. It waits for any membership change in
   * progress to commit. With `consistency: "serializable"` any node may answer at once, and liveness and lag are
   * omitted. Fails like `get`.
   */
  list(options: MemberListOptions = NO_OPTIONS): Promise<readonly MemberInfo[]> {
    let call: Call;
    try {
      LIST_OPTIONS.check("members.list", options);
      call = new MemberListCall(isLinearizable(options.consistency));
    } catch (error) {
      return Promise.reject(error);
    }
    return this.#submit(call, options) as Promise<readonly MemberInfo[]>;
  }

  /**
   * Registers a new member. Afterwards, start its node with `--join` and an empty data directory.
   * @throws {RaftKvError} MEMBER_EXISTS, INVALID_ARGUMENT, and the errors of `put`.
   */
  async add(name: string, options: AddMemberOptions): Promise<readonly MemberInfo[]> {
    ADD_OPTIONS.check("members.add", options, name);
    const { learner, peer, witness } = (options as AddMemberOptions | undefined) ?? { peer: undefined };
    const member = { name: toText("name", name), peer: toText("peer", peer) };
    const change = {
      kind: "add",
      ...member,
      witness: witness === true,
      learnerOnly: learner === true,
    } as const;
    return this.#change(change, options);
  }

  /** Makes a learner a voter. Fails like `put`, or with MEMBER_NOT_FOUND, MEMBER_LAGS or QUORUM_AT_RISK. */
  async promote(name: string, options: ForcibleOptions = NO_OPTIONS): Promise<readonly MemberInfo[]> {
    FORCIBLE_OPTIONS.check("members.promote", options, name);
    return this.#change(
      { kind: "promote", name: toText("name", name), force: options.force === true },
      options,
    );
  }

  /** Changes a member's peer address. Fails like `put`, or with MEMBER_NOT_FOUND or MEMBER_EXISTS. */
  async update(name: string, options: UpdateMemberOptions): Promise<readonly MemberInfo[]> {
    UPDATE_OPTIONS.check("members.update", options, name);
    const peer = toText("peer", (options as typeof options | undefined)?.peer);
    return this.#change({ kind: "update", name: toText("name", name), peer }, options);
  }

  /**
   * Removes a member. A leader that is being removed transfers leadership first. The name is resolved to a server id up
   * front, so a delayed request cannot remove a later member of the same name.
   * @throws {RaftKvError} MEMBER_NOT_FOUND (also if it is already removed), QUORUM_AT_RISK, and the errors of `put`.
   */
  async remove(name: string, options: ForcibleOptions = NO_OPTIONS): Promise<readonly MemberInfo[]> {
    FORCIBLE_OPTIONS.check("members.remove", options, name);
    const force = options.force === true;
    return this.#changeServer(name, (serverId) => ({ kind: "remove", name, serverId, force }), options);
  }

  /**
   * Removes the server of a member that has lost its data, and keeps the member's name, address and kind for a node
   * with an empty directory. That node then catches up, and gets a vote if the old server had one.
   * @throws {RaftKvError} MEMBER_NOT_FOUND; MEMBER_EXISTS if the old server is running; MEMBER_LAGS while another
   * member is joining; QUORUM_AT_RISK; and the errors of `put`.
   */
  async replace(name: string, options: RequestOptions = NO_OPTIONS): Promise<readonly MemberInfo[]> {
    REPLACE_OPTIONS.check("members.replace", options, name);
    return this.#changeServer(name, (serverId) => ({ kind: "replace", name, serverId }), options);
  }

  /** Looks up the member's server id, and makes a change that applies only to that server. */
  async #changeServer(
    name: string,
    changeOf: (serverId: string | null) => MembersChange,
    options: RequestOptions,
  ): Promise<readonly MemberInfo[]> {
    const startedMs = performance.now();
    const list = new MemberListCall(isLinearizable((options as MemberListOptions).consistency));
    const members = (await this.#submit(list, options)) as readonly MemberInfo[];
    const member = members.find((candidate) => candidate.name === name);
    if (member === undefined) {
      const names = members.map((candidate) => candidate.name).join(", ");
      throw new RaftKvError("MEMBER_NOT_FOUND", `there is no member "${name}": there are ${names}`);
    }
    const { timeoutMs } = options;
    // The lookup and the change share one timeout.
    const remainingTimeout =
      timeoutMs === undefined
        ? {}
        : { timeoutMs: Math.max(1, Math.ceil(timeoutMs - (performance.now() - startedMs))) };
    return this.#change(changeOf(member.serverId), { ...options, ...remainingTimeout });
  }

  /**
   * Transfers leadership to the member `to`, or by default to the best candidate. Resolves with the new leader.
   * @throws {RaftKvError} MEMBER_NOT_FOUND; TRANSFER_FAILED if the old leader stays; the errors of `put`.
   */
  async transferLeadership(options: TransferOptions = NO_OPTIONS): Promise<LeaderHint> {
    TRANSFER_OPTIONS.check("members.transferLeadership", options);
    const to = options.to === undefined ? null : toText("to", options.to);
    return (await this.#submit(new LeaderTransferCall(to), options)) as LeaderHint;
  }

  #change(change: MembersChange, options: RequestOptions): Promise<readonly MemberInfo[]> {
    return this.#submit(new MemberChangeCall(change), options) as Promise<readonly MemberInfo[]>;
  }
}
