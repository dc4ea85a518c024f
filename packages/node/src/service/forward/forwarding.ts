import { ByteReader, readResult } from "@raftkv/fsm";
import { ProtocolError, decodeForwardAnswers } from "@raftkv/protocol";
import { delay, performance, setImmediate } from "@raftkv/protocol/timers";
import type { RequestThrottle } from "../scheduling/request-throttle.js";
import type { ReplyChannel } from "../../peer/acceptor.js";
import type { ForwardEnds } from "../../peer/forward-lane.js";
import { ForwardConnection } from "./forward-connection.js";
import { repliesIn } from "./call.js";
import { Forwarder } from "./forwarder.js";
import type { ForwarderOptions } from "./forwarder.js";

/** A node that stops looks so often, so many times, whether the leader has answered all that it passed on. */
const DRAIN_LOOK_MS = 10;
const DRAIN_LOOKS = 100;

export interface ForwardingOptions extends ForwarderOptions {
  readonly throttle: RequestThrottle;
  /** The answers of a frame were given to their clients. */
  readonly onAnswered: () => void;
}

/** Joins the lane `forward` to this node, which passes calls to the leader and takes those of the others when it leads. */
export class Forwarding implements ForwardEnds {
  readonly forwarder: Forwarder;
  readonly #options: ForwardingOptions;
  readonly #members = new WeakMap<ReplyChannel, ForwardConnection>();
  readonly #reader = new ByteReader(
    (message) => new ProtocolError(`the leader's results are none: ${message}`),
  );
  #toFlush: ForwardConnection[] = [];

  constructor(options: ForwardingOptions) {
    this.#options = options;
    this.forwarder = new Forwarder(options);
  }

  onCalls(bytes: Buffer, back: ReplyChannel): void {
    let member = this.#members.get(back);
    if (member === undefined) {
      member = new ForwardConnection({ ...this.#options, onAnswers: this.#wantFlush }, back);
      this.#members.set(back, member);
    }
    member.received(bytes);
  }

  onAnswers(bytes: Buffer): void {
    const { hasLightClients, replies, results } = decodeForwardAnswers(bytes);
    if (hasLightClients) this.#options.throttle.otherBegan(this, performance.now());
    const reader = this.#reader;
    for (reader.open(results); reader.at < results.length;) {
      const id = reader.varint();
      const index = reader.varint();
      this.forwarder.result(id, readResult(reader), index);
    }
    for (const reply of replies.flatMap(repliesIn)) this.forwarder.reply(reply);
    this.#options.onAnswered();
  }

  onUp(): void {
    this.forwarder.wake();
  }

  onDown(member: string): void {
    this.forwarder.wayLost(member);
  }

  /** A batch is applied: its results leave now, and whoever waited for it goes on. */
  applied(): void {
    this.#flush();
    this.forwarder.answered.look();
  }

  /** Waits a moment for the leader's answers, so that a clean stop leaves few writes with an unknown fate. */
  async drain(): Promise<void> {
    for (let looks = 0; looks < DRAIN_LOOKS && this.forwarder.underWay > 0; looks += 1)
      await delay(DRAIN_LOOK_MS);
  }

  /** Ends this node's calls, and sends the last answers to those of the others. */
  stop(): void {
    this.forwarder.stop();
    this.#flush();
  }

  readonly #wantFlush = (member: ForwardConnection): void => {
    if (this.#toFlush.push(member) === 1) setImmediate(this.#flush);
  };

  readonly #flush = (): void => {
    if (this.#toFlush.length === 0) return;
    const members = this.#toFlush;
    this.#toFlush = [];
    for (const member of members) member.flush();
  };
}
