// A real `Forwarder` in a fake follower of n1. Nothing reaches a leader: the test answers each call itself.
import { REPLY_ERROR, decodeForwardCalls } from "@raftkv/protocol";
import type { PackedFrame } from "@raftkv/protocol";
import { nextTurn } from "@raftkv/protocol/timers";
import type { LogProposal } from "../../dist/group/writes/log-proposal.js";
import { RequestCall, WriteCall } from "../../dist/service/forward/call.js";
import type { Call } from "../../dist/service/forward/call.js";
import { Forwarder } from "../../dist/service/forward/forwarder.js";
import { put } from "./service-calls.js";
import { standIn } from "./stand-in.js";

/** The first call that a forwarder sends for a write opens its session. */
export const SESSION_OPEN_CALL = { id: 1 };
export const EXPIRES_AT_MS = 100;
/** The log index of every result. The member has applied only the entries before it. */
export const ANSWER_INDEX = 6;

type SentFrame = ReturnType<typeof decodeForwardCalls>;

export class ForwardingMember {
  /** How the calls have ended: the code of a refusal, the kind of a result, or "reply". */
  readonly outcomes: string[] = [];
  /** What the forwarder has proposed itself, while `group.leads`. */
  readonly proposals: LogProposal[] = [];
  readonly caller = { closed: false, permitted() {}, ended() {} };
  readonly group = { leads: false, hasData: true, appliedIndex: ANSWER_INDEX - 1, leader: {}, willRead() {} };
  readonly lane = { isOpen: true, takes: true };
  readonly forwarder = new Forwarder(
    standIn({
      serving: () => ({ group: this.group }),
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
    this.outcomes.push(code ?? kind ?? "reply");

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

  async sendRequest(op: number): Promise<Call> {
    const call = new RequestCall(
      standIn([1, op, 0]),
      standIn({ caller: this.caller, expiresAtMs: EXPIRES_AT_MS, onReply: this.#noteOutcome }),
    );
    this.forwarder.add(call, false);
    await this.takeSentFrames();
    return call;
  }

  /** Opens session 7, and sends a put in it. */
  async sendFirstWrite(): Promise<WriteCall> {
    const call = this.addWrite();
    await this.takeSentFrames();
    this.answer(SESSION_OPEN_CALL, { kind: "sessionOpen", session: 7 });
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

  answer({ id }: Pick<Call, "id">, result: object): void {
    this.forwarder.result(id, standIn(result), ANSWER_INDEX);
  }

  refuse({ id }: Pick<Call, "id">, code: string): void {
    this.forwarder.reply(standIn({ op: REPLY_ERROR, requestId: id, code, message: "" }));
  }
}
