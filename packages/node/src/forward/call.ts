import { NO_SESSION, encodedSize } from "@raftkv/fsm";
import type { Command, CommandResult, Envelope } from "@raftkv/fsm";
import { Op, ProtocolError, decodeNodeFrame, encodeReplies } from "@raftkv/protocol";
import type { Reply, WireReply, WireRequest } from "@raftkv/protocol";
import { refusalReply } from "../client/replies.js";
import type { ClientProposal, WriteOrigin } from "../group/writes/client-proposal.js";
import type { RequestRefusal } from "../group/writes/log-proposal.js";
import type { WriteAnswer } from "../lent/lent-node.js";

/** The client behind a call. */
export interface Caller {
  readonly closed: boolean;
  /** The write has its permit, and may go to the leader. */
  permitted(call: WriteCall): void;
  /** One of its calls has its answer. */
  ended(): void;
}

/** The envelope of a write that a member passes on; `place` is in that member's session. */
export function forwardedEnvelope(user: number, place: Envelope = NO_SESSION): Envelope {
  if (user === 0) return place;
  const { session, number, answeredBelow, predecessor } = place;
  return { session, number, answeredBelow, predecessor, user, isForwarded: true };
}

/** The bytes of a command as it is passed on: with its user, and without a session. */
export function forwardedSize(command: Command, user: number): number {
  return encodedSize(command, forwardedEnvelope(user));
}

interface CallOrigin {
  readonly caller: Caller;
  /** The number of the user who asks; absent or 0 for none. */
  readonly user?: number;
  readonly expiresAtMs: number;
}

/** Something that only the leader does, from the moment when this node takes it to its answer. Many copies of it may be sent. */
abstract class LeaderCall {
  readonly caller: Caller;
  readonly user: number;
  /** Monotonic milliseconds after which nobody waits for it. */
  readonly expiresAtMs: number;
  /** The id of the copy that is under way, the member that it was sent to, and the term in which that member led. */
  id = 0;
  sentTo = "";
  term = 0;
  /** An earlier copy was not refused, so it may take effect whatever is said of the later ones (C1). */
  mayBeDone = false;

  constructor({ caller, user = 0, expiresAtMs }: CallOrigin) {
    this.user = user;
    this.caller = caller;
    this.expiresAtMs = expiresAtMs;
  }
}

export type Call = WriteCall | RequestCall;

/** A command for the log. */
export class WriteCall extends LeaderCall implements WriteOrigin {
  command: Command;
  /** See `forwardedSize`. */
  readonly bytes: number;
  /** Its session and its number there, which it keeps through all copies (F3); 0 before it has them. */
  session = 0;
  number = 0;
  readonly #answer: WriteAnswer;
  /** Null for a write of the node itself, which needs none. */
  #permit: ClientProposal | null = null;

  constructor(command: Command, bytes: number, from: CallOrigin & { answer: WriteAnswer }) {
    super(from);
    this.command = command;
    this.bytes = bytes;
    this.#answer = from.answer;
  }

  /** These commands do no harm when they are carried out twice. */
  get needsSession(): boolean {
    return this.command.kind !== "leaseKeepAlive" && this.command.kind !== "sessionOpen";
  }

  permitted(permit: ClientProposal): void {
    this.#permit = permit;
    this.command = permit.command;
    this.caller.permitted(this);
  }

  /** Gives the permit back, and tells the client. */
  succeed(result: CommandResult): void {
    if (this.#permit === null) this.applied(0, result);
    else this.#permit.applied(result);
  }

  fail(refusal: RequestRefusal): void {
    if (this.#permit === null) this.refused(0, refusal);
    else this.#permit.refused(refusal);
  }

  applied(_requestId: number, result: CommandResult): void {
    this.#answer.done(result);
    this.caller.ended();
  }

  refused(_requestId: number, refusal: RequestRefusal): void {
    this.#answer.refused(refusal);
    this.caller.ended();
  }
}

/** A request about leases or members. */
export class RequestCall extends LeaderCall {
  readonly request: WireRequest;
  readonly #onReply: (reply: Reply) => void;

  constructor(request: WireRequest, from: CallOrigin & { onReply: (reply: Reply) => void }) {
    super(from);
    this.request = request;
    this.#onReply = from.onReply;
  }

  /** No session guards such a request, so it is sent again only when it was refused. */
  get changesMembers(): boolean {
    return this.request[1] === Op.memberChange || this.request[1] === Op.leaderTransfer;
  }

  succeed(reply: Reply): void {
    this.#onReply(reply);
    this.caller.ended();
  }

  fail(refusal: RequestRefusal): void {
    this.succeed(decodedReply(refusalReply(this.request[0], refusal)));
  }
}

/** A reply as a client would read it. */
export function decodedReply(reply: WireReply): Reply {
  return encodeReplies([reply], Infinity).flatMap(repliesIn)[0] as Reply;
}

/** @throws {ProtocolError} it is no frame of replies (C6). */
export function repliesIn(bytes: Buffer): readonly Reply[] {
  const frame = decodeNodeFrame(bytes);
  if (frame.kind === "replies") return frame.replies;
  throw new ProtocolError(`a frame of the kind ${frame.kind} stands among the leader's replies`);
}
