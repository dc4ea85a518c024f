import type { LeaderHint, MemberInfo, MembersChange } from "@raftkv/protocol";
import { RaftKvError } from "@raftkv/protocol";
import { performance } from "@raftkv/protocol/timers";
import type { Call } from "./calls/call.js";
import { LeaderTransferCall, MemberChangeCall, MemberListCall } from "./calls/member-calls.js";
import { NO_OPTIONS, OptionNames } from "./options/option-names.js";
import { REQUEST_NAMES, isLinearizable, toText } from "./options/options.js";
import type { GetOptions, RequestOptions } from "./options/options.js";

export interface AddMemberOptions extends RequestOptions {
  /** Where the other members reach it, `host:port`. */
  readonly peer: string;
  /** It votes and stores the log, and has no data. False. */
  readonly witness?: boolean;
  /** It stays a learner until it is promoted. False: it gets its vote by itself, once it is nearly caught up. */
  readonly learner?: boolean;
}

export interface ForcibleOptions extends RequestOptions {
  /** Do it also when too few of the voters that there would be are alive. False. */
  readonly force?: boolean;
}

export type MemberListOptions = Pick<GetOptions, "consistency"> & RequestOptions;
type UpdateOptions = RequestOptions & { readonly peer: string };
type TransferOptions = RequestOptions & { readonly to?: string };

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
const UPDATE_OPTIONS = new OptionNames<UpdateOptions>(
  { ...REQUEST_NAMES, peer: true },
  { ignores: ["force"] },
);
const TRANSFER_OPTIONS = new OptionNames<TransferOptions>(
  { ...REQUEST_NAMES, to: true },
  { ignores: ["force"] },
);

/**
 * The members of the cluster, and who leads it. Each method may be called again after an unknown outcome, since a change
 * that is already in force succeeds. All resolve with the members as they are then.
 */
export class Members {
  readonly #submit: (call: Call, options: RequestOptions) => Promise<unknown>;

  /** Use `client.members`. */
  constructor(submit: (call: Call, options: RequestOptions) => Promise<unknown>) {
    this.#submit = submit;
  }

  /**
   * The leader answers, and says who is alive and how far each member lags. With `serializable` any node answers, without that.
   * @throws {RaftKvError} as `get`.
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
   * Expects a new node, which is then started with `--join` and an empty directory.
   * @throws {RaftKvError} MEMBER_EXISTS, INVALID_ARGUMENT; as `put`.
   */
  async add(name: string, options: AddMemberOptions): Promise<readonly MemberInfo[]> {
    ADD_OPTIONS.check("members.add", options, name);
    // JavaScript can call `add("n4")` without options.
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

  /** Gives a learner a vote. @throws {RaftKvError} MEMBER_NOT_FOUND, MEMBER_LAGS, QUORUM_AT_RISK; as `put`. */
  async promote(name: string, options: ForcibleOptions = NO_OPTIONS): Promise<readonly MemberInfo[]> {
    FORCIBLE_OPTIONS.check("members.promote", options, name);
    return this.#change(
      { kind: "promote", name: toText("name", name), force: options.force === true },
      options,
    );
  }

  /** Where the others reach it from now on. @throws {RaftKvError} MEMBER_NOT_FOUND, MEMBER_EXISTS; as `put`. */
  async update(name: string, options: UpdateOptions): Promise<readonly MemberInfo[]> {
    UPDATE_OPTIONS.check("members.update", options, name);
    const peer = toText("peer", (options as typeof options | undefined)?.peer);
    return this.#change({ kind: "update", name: toText("name", name), peer }, options);
  }

  /**
   * A leader that is removed hands over first. Looks up which server has the name, so that a late copy of the request does not
   * take away another one that got it later. Called again after it was done, it finds nobody.
   * @throws {RaftKvError} MEMBER_NOT_FOUND, QUORUM_AT_RISK; as `put`.
   */
  async remove(name: string, options: ForcibleOptions = NO_OPTIONS): Promise<readonly MemberInfo[]> {
    FORCIBLE_OPTIONS.check("members.remove", options, name);
    const startedMs = performance.now();
    const list = new MemberListCall(isLinearizable((options as MemberListOptions).consistency));
    const members = (await this.#submit(list, options)) as readonly MemberInfo[];
    const member = members.find((one) => one.name === name);
    if (member === undefined) {
      const names = members.map((one) => one.name).join(", ");
      throw new RaftKvError("MEMBER_NOT_FOUND", `there is no member "${name}": there are ${names}`);
    }
    const { serverId } = member;
    const { timeoutMs } = options;
    // The list and the change share the one timeout.
    const left =
      timeoutMs === undefined
        ? {}
        : { timeoutMs: Math.max(1, Math.ceil(timeoutMs - (performance.now() - startedMs))) };
    const change = { kind: "remove", name, serverId, force: options.force === true } as const;
    return this.#change(change, { ...options, ...left });
  }

  /**
   * Hands leadership over, to `to` or to whoever is best placed. Resolves with who leads then.
   * @throws {RaftKvError} MEMBER_NOT_FOUND; TRANSFER_FAILED: the leader leads on; as `put`.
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
