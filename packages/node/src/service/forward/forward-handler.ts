import { encodedSize } from "@raftkv/fsm";
import type { Command, CommandResult, Envelope, UsersView } from "@raftkv/fsm";
import type { WireReply } from "@raftkv/protocol";
import { logIndex, term } from "raft-ts";
import type { LogIndex, Term } from "raft-ts";
import { isForwardedUnauthenticated } from "../../auth/before-login.js";
import { NO_LOGIN } from "../../auth/refusals.js";
import type { Group } from "../../group/group.js";
import type { WriteAdmission } from "../writes/admission.js";
import { entryBytes } from "../../group/writes/entry-bodies.js";
import type { LogProposal } from "../../group/writes/log-proposal.js";
import type { Calls } from "../../base/conditions.js";
import type { RequestRefusal } from "../../base/refusals.js";
import { unavailable } from "../../base/refusals.js";

/** Only the leader itself proposes these commands, so they are never accepted from another member. */
const LEADER_ONLY_COMMANDS: ReadonlySet<Command["kind"]> = new Set([
  "clock",
  "settingsChange",
  "hashCheck",
  "hashPart",
  "expire",
  "streamUpkeep",
]);

export const NOT_FORWARDED: RequestRefusal = {
  code: "INVALID_ARGUMENT",
  message: "this operation is not passed to the leader",
};

/** The member that sent the calls and receives the answers. It can be the leader itself. */
export interface ForwardingMember {
  readonly closed: boolean;
  result(id: number, result: CommandResult, index: number): void;
  reply(reply: WireReply): void;
  refused(id: number, refusal: RequestRefusal): void;
}

export interface ForwardingGroup {
  readonly calls: Calls;
  readonly group: Pick<
    Group,
    "leads" | "leader" | "hasData" | "appliedIndex" | "firstReadIndex" | "willRead"
  >;
  readonly data: {
    readonly replica: {
      readonly users: UsersView | null;
      readonly machine: { readonly past: { readonly hasStamps: boolean } };
    };
  } | null;
}

export interface ForwardHandlerOptions {
  readonly admission: Pick<WriteAdmission, "admit">;
  /** Serves a frame of native requests on behalf of a user. @throws {ProtocolError} if the frame is malformed (C6). */
  readonly serveRequests: (frame: Buffer, member: ForwardingMember, user: number) => void;
  /** Returns null before the cluster has formed and after this node has failed. */
  readonly serving: () => ForwardingGroup | null;
  readonly whyNot: () => string;
}

/** Executes the calls forwarded by one member. If this node is not the leader, it refuses them. */
export class ForwardHandler {
  readonly #options: ForwardHandlerOptions;
  readonly #member: ForwardingMember;

  constructor(options: ForwardHandlerOptions, member: ForwardingMember) {
    this.#options = options;
    this.#member = member;
  }

  write(id: number, command: Command, sentEnvelope: Envelope, expiresAtMs: number): void {
    const { admission, serving, whyNot } = this.#options;
    const servingGroup = serving();
    // A string in `client` is a label, the client's name and address for the history. A member without data sends it
    // without knowing whether the log's format allows labels yet. If it does not, the label is dropped here (F10).
    const isLabelUnsupported =
      typeof sentEnvelope.client === "string" && servingGroup?.data?.replica.machine.past.hasStamps !== true;
    const envelope = isLabelUnsupported ? { ...sentEnvelope, client: 0 } : sentEnvelope;
    const refusal =
      servingGroup === null ? unavailable(whyNot()) : refusalOf(command, envelope, servingGroup);
    if (refusal !== null) this.#member.refused(id, refusal);
    else admission.admit(new ForwardedProposal(this.#member, { id, command, envelope, expiresAtMs }));
  }

  serve(frame: Buffer, user: number): void {
    this.#options.serveRequests(frame, this.#member, user);
  }
}

/** Only the leader refuses an unknown user, because a follower's users may be outdated. */
function refusalOf(
  command: Command,
  { user = 0 }: Envelope,
  { data, group }: ForwardingGroup,
): RequestRefusal | null {
  if (LEADER_ONLY_COMMANDS.has(command.kind)) return NOT_FORWARDED;
  return isForwardedUnauthenticated(command, user, data?.replica.users ?? null) && group.leads
    ? NO_LOGIN
    : null;
}

/** A forwarded write on its way through the log. Its outcome goes back to the member under the call's id. */
class ForwardedProposal implements LogProposal {
  bytes: number;
  command: Command;
  readonly envelope: Envelope;
  readonly expiresAtMs: number;
  readonly isPassedOn = true;
  term: Term = term(0);
  index: LogIndex = logIndex(0);
  readonly #id: number;
  readonly #member: ForwardingMember;

  constructor(
    member: ForwardingMember,
    write: { id: number; command: Command; envelope: Envelope; expiresAtMs: number },
  ) {
    this.bytes = entryBytes(encodedSize(write.command, write.envelope));
    this.command = write.command;
    this.envelope = write.envelope;
    this.expiresAtMs = write.expiresAtMs;
    this.#id = write.id;
    this.#member = member;
  }

  applied(result: CommandResult): void {
    this.#member.result(this.#id, result, this.index);
  }

  refused(refusal: RequestRefusal): void {
    this.#member.refused(this.#id, refusal);
  }
}
