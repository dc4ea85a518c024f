import { tunable } from "@raftkv/base";
import { ByteReader, ByteWriter, NO_SESSION, NewerFormatError, decode, writeResult } from "@raftkv/fsm";
import type { CommandResult, DecodedCommand } from "@raftkv/fsm";
import { ProtocolError, encodeReplies } from "@raftkv/protocol";
import { decodeForwardCalls, encodeForwardAnswers } from "@raftkv/protocol/peer";
import type { WireReply } from "@raftkv/protocol";
import { performance } from "@raftkv/base/timers";
import { refusalReply } from "../refusals.js";
import type { Scheduler } from "../../scheduling/scheduler.js";
import type { RequestRefusal } from "../../base/refusals.js";
import { unavailable } from "../../base/refusals.js";
import type { ReplyChannel } from "../../peer/acceptor.js";
import { forwardedEnvelope } from "./call.js";
import { ForwardHandler } from "./forward-handler.js";
import type { ForwardingMember, ForwardHandlerOptions } from "./forward-handler.js";

/** Results are flushed at this size, which keeps a frame well below a member's frame limit. */
const FRAME_BYTES = tunable(1024 * 1024, [1, 100]);
const NO_RESULTS = Buffer.alloc(0);

export interface ForwardConnectionOptions extends ForwardHandlerOptions {
  readonly scheduler: Scheduler;
  /** Schedules one call of `flush()` before the end of this event-loop turn. */
  readonly onAnswers: (member: ForwardConnection) => void;
}

/** The leader's end of a connection on which a member forwards calls. Results are batched per event-loop turn. */
export class ForwardConnection implements ForwardingMember {
  readonly #options: ForwardConnectionOptions;
  readonly #replyChannel: ReplyChannel;
  readonly #handler: ForwardHandler;
  readonly #reader = new ByteReader(
    (message) => new ProtocolError(`the forwarded writes are malformed: ${message}`),
  );
  /** The results of applied writes. Refusals by this node, and the answers to other requests, go into `#replies`. */
  #results: { readonly id: number; readonly index: number; readonly result: CommandResult }[] = [];
  /** A writer without a buffer, which only measures the encoded size of `#results`. */
  readonly #resultsSizer = new ByteWriter(null, 0);
  #replies: WireReply[] = [];

  constructor(options: ForwardConnectionOptions, replyChannel: ReplyChannel) {
    this.#options = options;
    this.#replyChannel = replyChannel;
    this.#handler = new ForwardHandler(options, this);
  }

  get closed(): boolean {
    return this.#replyChannel.closed;
  }

  /** @throws {ProtocolError | CommandFormatError} for a malformed frame. Close the connection then (C6). */
  received(bytes: Buffer): void {
    const { answeredBelow, hasLightClients, requests, session, users, writes } = decodeForwardCalls(bytes);
    const nowMs = performance.now();
    if (hasLightClients) this.#options.scheduler.askedElsewhere(nowMs);
    const reader = this.#reader;
    // Each write consists of its id, its sequence number in the member's session (0 for none), the milliseconds left
    // until its deadline, and the encoded command.
    for (reader.open(writes); reader.at < writes.length;) {
      const id = reader.varint();
      const number = reader.varint();
      const expiresAtMs = nowMs + reader.varint();
      const decoded = this.#decodeOrRefuse(id, reader.blob());
      if (number !== 0 && session === 0) reader.fail(`write ${id} has a number and no session`);
      const place = number === 0 ? NO_SESSION : { session, number, answeredBelow, predecessor: 0 };
      if (decoded !== null)
        this.#handler.write(id, decoded.command, forwardedEnvelope(decoded.envelope, place), expiresAtMs);
    }
    for (const [at, frame] of requests.entries()) this.#handler.serve(frame, users[at] ?? 0);
  }

  result(id: number, result: CommandResult, index: number): void {
    this.#wantFlush();
    const answer = { id, index, result };
    this.#results.push(answer);
    writeAnswer(this.#resultsSizer, answer);
    if (this.#resultsSizer.at > FRAME_BYTES) this.flush();
  }

  reply(reply: WireReply): void {
    this.#wantFlush();
    this.#replies.push(reply);
  }

  refused(id: number, refusal: RequestRefusal): void {
    this.reply(refusalReply(id, refusal));
  }

  flush(): void {
    if (this.#results.length > 0) {
      const results = Buffer.allocUnsafe(this.#resultsSizer.at);
      const writer = new ByteWriter(results, 0);
      for (const answer of this.#results) writeAnswer(writer, answer);
      this.#results = [];
      this.#resultsSizer.at = 0;
      this.#send(results, []);
    }
    for (const frame of encodeReplies(this.#replies, FRAME_BYTES)) this.#send(NO_RESULTS, [frame]);
    this.#replies = [];
  }

  /** Decodes a command. If the command's format is too new for this node, refuses the write and returns null. */
  #decodeOrRefuse(id: number, bytes: Uint8Array): DecodedCommand | null {
    try {
      return decode(bytes);
    } catch (error) {
      if (!(error instanceof NewerFormatError)) throw error;
      this.refused(id, unavailable("the leader runs an older version, which does not know this command"));
      return null;
    }
  }

  /** `hasLightClients` tells the member that a light client is active, so that it bounds its heavy ones. */
  #send(results: Buffer, replies: readonly Buffer[]): void {
    this.#options.scheduler.refresh();
    const { hasLightClients } = this.#options.scheduler;
    this.#replyChannel.send(encodeForwardAnswers({ hasLightClients, results, replies }));
  }

  #wantFlush(): void {
    if (this.#results.length === 0 && this.#replies.length === 0) this.#options.onAnswers(this);
  }
}

function writeAnswer(writer: ByteWriter, answer: { id: number; index: number; result: CommandResult }): void {
  writer.varint(answer.id);
  writer.varint(answer.index);
  writeResult(writer, answer.result);
}
