// A real `Forwarder` in a fake follower of n1. Nothing reaches a leader: the test answers each call itself.
import type { CommandResult } from "@raftkv/fsm";
import { REPLY_ERROR, memberListReply } from "@raftkv/protocol";
import { decodeForwardCalls } from "@raftkv/protocol/peer";
import type { PackedFrame, Reply, WireRequest } from "@raftkv/protocol";
import { nextTurn } from "@raftkv/base/timers";
import { logIndex } from "raft-ts";
import type { RequestRefusal } from "../../dist/base/refusals.js";
import type { LogProposal } from "../../dist/group/writes/log-proposal.js";
import { RequestCall, WriteCall, decodedReply } from "../../dist/service/forward/call.js";
import type { Call } from "../../dist/service/forward/call.js";
import type { ForwardingGroup } from "../../dist/service/forward/forward-handler.js";
import { Forwarder } from "../../dist/service/forward/forwarder.js";
import type { ForwardingOptions } from "../../dist/service/forward/forwarding.js";
import { refusalReply } from "../../dist/service/refusals.js";
import { Scheduler } from "../../dist/scheduling/scheduler.js";
import { put } from "./service-calls.js";

/** The first call that a forwarder sends for a write opens its session. */
export const SESSION_OPEN_CALL = { id: 1 };
export const EXPIRES_AT_MS = 100;
/** The log index of every result. The member has applied only the entries before it. */
export const ANSWER_INDEX = 6;

export const LEADER = { name: "n1", address: "", term: 1 };
export const CALLER = { closed: false, permitted() {}, ended() {} };

/** Returns the group of a follower that has applied the entries before `ANSWER_INDEX`. */
export function followerGroup(): {
  -readonly [Member in keyof ForwardingGroup["group"]]: ForwardingGroup["group"][Member];
} {
  return {
    leads: false,
    hasData: true,
    appliedIndex: logIndex(ANSWER_INDEX - 1),
    firstReadIndex: null,
    leader: LEADER,
    willRead() {},
  };
}

export function forwardingOptions(more: Partial<ForwardingOptions> = {}): ForwardingOptions {
  return {
    serving: () => ({ group: followerGroup(), calls: "all", data: null }),
    whyNot: () => "",
    admission: { admit() {} },
    serveRequests() {},
    laneTo: () => null,
    scheduler: new Scheduler({ requests: 1, bytes: 1 }),
    onAnswered() {},
    ...more,
  };
}

export function writeCallOf(
  command = put("k"),
  more: Partial<ConstructorParameters<typeof WriteCall>[1]> = {},
): WriteCall {
  return new WriteCall(command, {
    caller: CALLER,
    expiresAtMs: EXPIRES_AT_MS,
    answer: { done() {}, refused() {} },
    ...more,
  });
}

export const sessionOpened = (session: number): CommandResult => ({ kind: "sessionOpen", session, ttlMs: 1 });
export const PUT_RESULT: CommandResult = { kind: "put", revision: 3, previous: null };
export const listReply = (requestId: number): Reply => decodedReply(memberListReply(requestId, []));

type SentFrame = ReturnType<typeof decodeForwardCalls>;

export class ForwardingMember {
  /** How the calls have ended: the code of a refusal, the kind of a result, or "reply". */
  readonly outcomes: string[] = [];
  /** What the forwarder has proposed itself, while `group.leads`. */
  readonly proposals: LogProposal[] = [];
  readonly caller = { ...CALLER };
  readonly group = followerGroup();
  readonly lane = { isOpen: true, takes: true };
  readonly forwarder = new Forwarder(
    forwardingOptions({
      serving: () => ({ group: this.group, calls: "all", data: null }),
      admission: { admit: (proposal: LogProposal) => this.proposals.push(proposal) },
      laneTo: () => ({
        open: () => this.lane.isOpen,
        send: (frame: PackedFrame) => {
          if (this.lane.takes) this.#frames.push(decodeForwardCalls(frame));
          return this.lane.takes;
        },
      }),
    }),
  );
  readonly #frames: SentFrame[] = [];
  readonly #noteOutcome = ({ code, kind }: { code?: string; kind?: string }) =>
    this.outcomes.push(code ?? kind ?? "");

  constructor() {
    this.elect(1);
  }

  /** The outcomes so far. Without any, it is "a retry" if a call waits to be sent again, or else "nothing". */
  get outcome(): string {
    if (this.outcomes.length > 0) return this.outcomes.join();
    return this.forwarder.isResting ? "a retry" : "nothing";
  }

  elect(term: number): void {
    this.forwarder.leaderChanged({ name: "n1", address: "", term });
  }

  addWrite({ command = put("k"), isLight = false, user = 0 } = {}): WriteCall {
    const answer = { done: this.#noteOutcome, refused: this.#noteOutcome };
    const call = new WriteCall(command, { caller: this.caller, user, expiresAtMs: EXPIRES_AT_MS, answer });
    this.forwarder.add(call, isLight);
    return call;
  }

  async sendRequest(op: WireRequest[1]): Promise<Call> {
    const call = new RequestCall([1, op, 0], {
      caller: this.caller,
      expiresAtMs: EXPIRES_AT_MS,
      onReply: (reply) => this.outcomes.push(reply.op === REPLY_ERROR ? reply.code : "reply"),
    });
    this.forwarder.add(call, false);
    await this.takeSentFrames();
    return call;
  }

  /** Opens session 7, and sends a put in it. */
  async sendFirstWrite(): Promise<WriteCall> {
    const call = this.addWrite();
    await this.takeSentFrames();
    this.answer(SESSION_OPEN_CALL, sessionOpened(7));
    await this.takeSentFrames();
    return call;
  }

  /** Sends the first write, and breaks the lane, so that the forwarder sends a second copy. */
  async sendFirstWriteTwice(): Promise<WriteCall> {
    const call = await this.sendFirstWrite();
    this.forwarder.wayLost("n1");
    await this.takeSentFrames();
    return call;
  }

  /** Gives the forwarder time to send, and returns the frames sent since the last call. */
  async takeSentFrames(): Promise<SentFrame[]> {
    await nextTurn();
    await nextTurn();
    return this.#frames.splice(0);
  }

  answer({ id }: Pick<Call, "id">, result: CommandResult): void {
    this.forwarder.result(id, result, ANSWER_INDEX);
  }

  refuse({ id }: Pick<Call, "id">, code: RequestRefusal["code"]): void {
    this.forwarder.reply(decodedReply(refusalReply(id, { code, message: "" })));
  }
}
