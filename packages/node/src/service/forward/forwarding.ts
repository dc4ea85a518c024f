import { ByteReader, readResult } from "@raftkv/fsm";
import { ProtocolError } from "@raftkv/protocol";
import { decodeForwardAnswers } from "@raftkv/protocol/peer";
import { delay, setImmediate } from "@raftkv/base/timers";
import type { Scheduler } from "../../scheduling/scheduler.js";
import type { ReplyChannel } from "../../peer/acceptor.js";
import type { ForwardEnds } from "../../peer/forward-lane.js";
import { ForwardConnection } from "./forward-connection.js";
import { repliesIn } from "./call.js";
import { Forwarder } from "./forwarder.js";
import type { ForwarderOptions } from "./forwarder.js";

const DRAIN_POLL_MS = 10;
const DRAIN_POLLS = 100;

export interface ForwardingOptions extends ForwarderOptions {
  readonly scheduler: Scheduler;
  /** Called after the answers in a frame have been passed to their clients. */
  readonly onAnswered: () => void;
}

/** Handles forwarding in both directions: this node's calls to the leader, and other members' calls to this node. */
export class Forwarding implements ForwardEnds {
  readonly forwarder: Forwarder;
  readonly #options: ForwardingOptions;
  /** This node's end of each connection on which another member forwards calls to it. */
  readonly #members = new WeakMap<ReplyChannel, ForwardConnection>();
  readonly #reader = new ByteReader(
    (message) => new ProtocolError(`the leader's results are malformed: ${message}`),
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

  /**
   * Handles a frame of the leader's answers, which are of two kinds. `results` are those of applied writes, each with
   * its call's id and its log index. `replies` are refusals and the answers to other requests. `hasLightClients` says
   * that the leader has or expects a light request, so this node bounds its heavy clients too (C5).
   */
  onAnswers(bytes: Buffer): void {
    const { hasLightClients, replies, results } = decodeForwardAnswers(bytes);
    this.#options.scheduler.heardFromLeader(hasLightClients);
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

  /** The connection to `member` has dropped. Each call sent on it is queued again, or fails if it must not repeat. */
  onDown(member: string): void {
    this.forwarder.wayLost(member);
  }

  /** Called after a batch is applied. Sends the batch's results, and resumes the reads that waited for it. */
  applied(): void {
    this.#flush();
    this.forwarder.answered.look();
  }

  /** Waits briefly for the leader's answers, so that a clean shutdown leaves few writes with an unknown outcome. */
  async drain(): Promise<void> {
    for (let polls = 0; polls < DRAIN_POLLS && this.forwarder.underWay > 0; polls += 1)
      await delay(DRAIN_POLL_MS);
  }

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
