import { NO_SESSION, encodedSize } from "@raftkv/fsm";
import type { ClientRef, Command, CommandResult, Envelope } from "@raftkv/fsm";
import { Op, ProtocolError, decodeNodeFrame, encodeReplies } from "@raftkv/protocol";
import type { Reply, WireReply, WireRequest } from "@raftkv/protocol";
import { refusalReply } from "../refusals.js";
import { performance } from "@raftkv/base/timers";
import type { DurationHistogram } from "../../base/duration-histogram.js";
import { entryBytes } from "../../group/writes/entry-bodies.js";
import type { RequestRefusal } from "../../base/refusals.js";
import type { WriteAnswer } from "../service.js";
import { hasEnded } from "../time-left.js";
import type { PendingCall } from "../time-left.js";
import type { BudgetedWrite } from "../writes/write-budget.js";

/** The client on whose behalf this node forwards a call to the leader. */
export interface Caller {
  readonly closed: boolean;
  /** Called when the write has its permit from the write budget, and may be sent to the leader. */
  permitted(call: WriteCall): void;
  /** `bytes` is the size with which the call was admitted. */
  ended(bytes: number): void;
}

/** Returns the envelope of a forwarded write. `place` is the write's position in the forwarding member's session. */
export function forwardedEnvelope(
  { client = 0, user = 0 }: Pick<Envelope, "client" | "user">,
  { session, number, answeredBelow, predecessor }: Envelope = NO_SESSION,
): Envelope {
  return { session, number, answeredBelow, predecessor, user, isForwarded: user !== 0, client };
}

interface CallOrigin {
  readonly caller: Caller;
  /** The user's number. Absent or 0 for an anonymous client. */
  readonly user?: number;
  readonly client?: ClientRef;
  readonly expiresAtMs: number;
  readonly pending?: PendingCall | undefined;
}

/** A call that only the leader can execute. This node may send several copies of it before it gets an answer. */
abstract class LeaderCall {
  readonly caller: Caller;
  readonly user: number;
  client: ClientRef;
  /** The deadline, in monotonic milliseconds. */
  readonly expiresAtMs: number;
  /** The id of the copy in flight, the leader that it was sent to, and that leader's term. */
  id = 0;
  sentTo = "";
  term = 0;
  /** True if an earlier copy may have taken effect, whatever happens to later copies (C1). */
  mayBeDone = false;
  readonly #pending: PendingCall | undefined;

  constructor({ caller, user = 0, client = 0, expiresAtMs, pending }: CallOrigin) {
    this.user = user;
    this.client = client;
    this.caller = caller;
    this.expiresAtMs = expiresAtMs;
    this.#pending = pending;
  }

  /** A call that may have taken effect outlasts its protocol's call, which may have to clean up after it. */
  get isAbandoned(): boolean {
    return this.caller.closed || (!this.mayBeDone && hasEnded(this.#pending));
  }
}

export type Call = WriteCall | RequestCall;

/** The byte budget that a client's write is charged to, its counters and its latency. Internal writes have none. */
interface WriteAccount {
  readonly budget: { give(call: WriteCall): void };
  readonly traffic: { served(kind: "write" | "failed"): void };
  readonly took: DurationHistogram;
  readonly beganMs: number;
}

/** A write to forward to the leader. It counts against this node's write budget, not the leader's (C2). */
export class WriteCall extends LeaderCall implements BudgetedWrite {
  command: Command;
  /** The encoded size of the forwarded command, including its user but not its session. */
  commandBytes: number;
  /** The size of the log entry, which is what the write budget charges. */
  readonly bytes: number;
  permitted = false;
  /** The session and sequence number that all copies of the write share (F3). Both are 0 until assigned. */
  session = 0;
  number = 0;
  readonly #answer: WriteAnswer;
  readonly #account: WriteAccount | null;

  constructor(command: Command, origin: CallOrigin & { answer: WriteAnswer; account?: WriteAccount }) {
    super(origin);
    this.command = command;
    this.commandBytes = encodedSize(command, forwardedEnvelope(this));
    this.bytes = entryBytes(this.commandBytes);
    this.#answer = origin.answer;
    this.#account = origin.account ?? null;
  }

  /** A session deduplicates resent writes. The two commands that are safe to execute twice need no session. */
  get needsSession(): boolean {
    return this.command.kind !== "leaseKeepAlive" && this.command.kind !== "sessionOpen";
  }

  proceed(): void {
    this.caller.permitted(this);
  }

  succeed(result: CommandResult): void {
    this.#account?.traffic.served(result.kind === "refused" ? "failed" : "write");
    this.#account?.budget.give(this);
    this.#account?.took.observe(performance.now() - this.#account.beganMs);
    this.#answer.done(result);
    this.caller.ended(this.bytes);
  }

  refused(refusal: RequestRefusal): void {
    this.#account?.traffic.served("failed");
    this.#account?.budget.give(this);
    this.#answer.refused(refusal);
    this.caller.ended(this.bytes);
  }
}

/** A request about leases or members. */
export class RequestCall extends LeaderCall {
  /** The request as an array, which begins with its id and its operation. */
  readonly request: WireRequest;
  readonly #onReply: (reply: Reply) => void;

  constructor(request: WireRequest, origin: CallOrigin & { onReply: (reply: Reply) => void }) {
    super(origin);
    this.request = request;
    this.#onReply = origin.onReply;
  }

  /** True for membership requests. These cannot be deduplicated, so they are resent only after a refusal. */
  get changesMembers(): boolean {
    return this.request[1] === Op.memberChange || this.request[1] === Op.leaderTransfer;
  }

  succeed(reply: Reply): void {
    this.#onReply(reply);
    this.caller.ended(0);
  }

  /** Delivers the refusal as an error reply, since the caller has only one callback. */
  refused(refusal: RequestRefusal): void {
    this.succeed(decodedReply(refusalReply(this.request[0], refusal)));
  }
}

/** Encodes and decodes a reply, which gives it the form that a client would see. */
export function decodedReply(reply: WireReply): Reply {
  return encodeReplies([reply], Infinity).flatMap(repliesIn)[0] as Reply;
}

/** Decodes a frame of replies. @throws {ProtocolError} if the frame is of another kind (C6). */
export function repliesIn(bytes: Buffer): readonly Reply[] {
  const frame = decodeNodeFrame(bytes);
  if (frame.kind === "replies") return frame.replies;
  throw new ProtocolError(`a frame of the kind ${frame.kind} was found among the leader's replies`);
}
