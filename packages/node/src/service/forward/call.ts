import { NO_SESSION, encodedSize } from "@raftkv/fsm";
import type { Command, CommandResult, Envelope } from "@raftkv/fsm";
import { Op, ProtocolError, decodeNodeFrame, encodeReplies } from "@raftkv/protocol";
import type { Reply, WireReply, WireRequest } from "@raftkv/protocol";
import { refusalReply } from "../refusals.js";
import { performance } from "@raftkv/protocol/timers";
import type { DurationHistogram } from "../../base/duration-histogram.js";
import { entryBytes } from "../../group/writes/entry-bodies.js";
import type { Permitted } from "../../pace/byte-budget.js";
import type { RequestRefusal } from "../../base/refusals.js";
import type { WriteAnswer } from "../service.js";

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

/** The budget that a client's write is charged to, and the histogram of its duration. The node's own writes have neither. */
interface WriteAccount {
  readonly budget: { give(call: WriteCall): void };
  readonly took: DurationHistogram;
  readonly beganMs: number;
}

/** A command on its way to the leader. It holds its permit at this node, wherever the leader is (C2). */
export class WriteCall extends LeaderCall implements Permitted {
  command: Command;
  /** The command's size as it is forwarded, with its user and without a session. */
  readonly commandBytes: number;
  readonly bytes: number;
  readonly needsLeader = false;
  permitted = false;
  /** Its session and its number there, which all of its copies share (F3). Both are 0 at first. */
  session = 0;
  number = 0;
  readonly #answer: WriteAnswer;
  readonly #account: WriteAccount | null;

  constructor(command: Command, from: CallOrigin & { answer: WriteAnswer; account?: WriteAccount }) {
    super(from);
    this.command = command;
    this.commandBytes = encodedSize(command, forwardedEnvelope(this.user));
    this.bytes = entryBytes(this.commandBytes);
    this.#answer = from.answer;
    this.#account = from.account ?? null;
  }

  /** Only these two commands are harmless when they are executed twice. */
  get needsSession(): boolean {
    return this.command.kind !== "leaseKeepAlive" && this.command.kind !== "sessionOpen";
  }

  succeed(result: CommandResult): void {
    this.#account?.budget.give(this);
    this.#account?.took.observe(performance.now() - this.#account.beganMs);
    this.#answer.done(result);
    this.caller.ended();
  }

  fail(refusal: RequestRefusal): void {
    this.#account?.budget.give(this);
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
