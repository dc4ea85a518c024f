import { Op, leaderTransferReply, memberChangeReply, memberListReply } from "@raftkv/protocol";
import type {
  LeaderHint,
  LeaderTransferRequest,
  MemberChangeRequest,
  MemberInfo,
  MemberListRequest,
  MembersChange,
} from "@raftkv/protocol";
import type { RequestRefusal } from "../base/refusals.js";
import type { MembersRequester } from "../group/members/members.js";
import { NOT_SHOWN, notLeader, unavailable } from "../base/refusals.js";
import type { Requester } from "./requester.js";
import type { ServingGroup } from "../group/serving.js";
import { expiryOf } from "../service/time-left.js";

export type MemberRequest = MemberListRequest | MemberChangeRequest | LeaderTransferRequest;

export interface MemberServiceOptions {
  readonly requestTimeoutMs: number;
  /** Returns null while the node cannot serve requests. `whyNot` then gives the reason. */
  readonly serving: () => ServingGroup | null;
  readonly whyNot: () => string;
  readonly isDrill?: boolean;
  /** Returns a member that needs the named one's store, or null. */
  readonly dependentOf?: (name: string) => Promise<string | null>;
}

/** Serves requests about membership and leadership. These need no store, so they also work on a witness. */
export class MemberService {
  readonly #options: MemberServiceOptions;

  constructor(options: MemberServiceOptions) {
    this.#options = options;
  }

  serve(request: MemberRequest, requester: Requester): void {
    const { requestId } = request;
    const serving = this.#options.serving();
    if (serving === null) {
      requester.refused(requestId, unavailable(this.#options.whyNot()));
      return;
    }
    const { group } = serving;
    if (request.op === Op.memberList) this.#list(request, group, requester);
    else if (request.op === Op.memberChange && this.#options.isDrill === true)
      requester.refused(requestId, {
        code: "INVALID_ARGUMENT",
        message: "this cluster is a drill, whose members cannot change",
      });
    else if (request.op === Op.memberChange)
      this.#change(request.change, group, this.#membersRequester(request, requester));
    else group.members.transfer(request.to, this.#membersRequester(request, requester));
  }

  /** A running member may hold the last intact store, so its removal can have to wait. The client retries (S12). */
  #change(change: MembersChange, { members }: ServingGroup["group"], requester: MembersRequester): void {
    const { dependentOf } = this.#options;
    const running = members.list().flatMap(({ alive, name, witness }) => (alive && !witness ? name : []));
    if (
      change.kind !== "remove" ||
      change.force ||
      !running.includes(change.name) ||
      dependentOf === undefined
    )
      return members.change(change, requester);
    const refuse = (why: string): void => requester.refused(unavailable(why));
    dependentOf(change.name).then(
      (dependent) =>
        dependent === null
          ? members.change(change, requester)
          : refuse(
              `${change.name} cannot be spared until ${dependent} reports a verified store: wait, or use --force`,
            ),
      (error: Error) => refuse(error.message),
    );
  }

  /** Lists the members. A linearizable list that misses its deadline (`isLate`) gets `NOT_SHOWN`, a TIMEOUT. */
  #list(
    { deadlineMs, linearizable, requestId }: MemberListRequest,
    group: ServingGroup["group"],
    requester: Requester,
  ): void {
    const answer = (members: readonly MemberInfo[]): void =>
      requester.answer(memberListReply(requestId, members), 0);
    if (!linearizable) {
      answer(group.members.list());
      return;
    }
    const expiresAtMs = expiryOf(deadlineMs, this.#options);
    const granted = (): void =>
      group.members.listCommitted({
        expiresAtMs,
        done: (_leader, members) => answer(members),
        refused: (refusal) => requester.refused(requestId, refusal),
      });
    // Only the leader knows each member's progress, and it answers only after a majority confirms its leadership.
    const refused = (isLate = false): void =>
      requester.refused(requestId, isLate ? NOT_SHOWN : notLeader(group.leader));
    if (!group.leads) refused();
    else
      group.readByMajority({
        expiresAtMs,
        granted: () => (group.leads ? granted() : refused()),
        refused,
      });
  }

  #membersRequester(
    request: MemberChangeRequest | LeaderTransferRequest,
    requester: Requester,
  ): MembersRequester {
    const { deadlineMs, op, requestId } = request;
    return {
      expiresAtMs: expiryOf(deadlineMs, this.#options),
      done(leader: LeaderHint | null, members: readonly MemberInfo[]): void {
        if (op === Op.memberChange) requester.answer(memberChangeReply(requestId, members), 0);
        else if (leader === null) requester.refused(requestId, unavailable("no leader is known"));
        else requester.answer(leaderTransferReply(requestId, leader), 0);
      },
      refused: (refusal: RequestRefusal): void => requester.refused(requestId, refusal),
    };
  }
}
