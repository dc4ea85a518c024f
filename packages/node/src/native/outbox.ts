import { encodeReplies, withHead } from "@raftkv/protocol";
import type { WireEvent, PackedFrame, WireReply } from "@raftkv/protocol";
import { EventFanOut } from "./event-fan-out.js";

/**
 * Buffers one client's output, in order, until the end of the event-loop turn. Replies are packed into as few frames as
 * possible, and watches that receive the same events share a frame.
 */
export class Outbox {
  readonly #frameBytesMax: number;
  #replies: WireReply[] = [];
  #repliesBytes = 0;
  readonly #events: EventFanOut;
  #frames: Buffer[] = [];
  #framesBytes = 0;

  /** @param frameBytes the maximum frame size. Only content that cannot be split may exceed it. */
  constructor(frameBytes: number) {
    this.#frameBytesMax = frameBytes;
    this.#events = new EventFanOut(frameBytes);
  }

  get isEmpty(): boolean {
    return this.#replies.length === 0 && this.#events.isEmpty && this.#frames.length === 0;
  }

  get bytes(): number {
    return this.#repliesBytes + this.#events.bytes + this.#framesBytes;
  }

  /** @param bytes the approximate size of the reply's keys and values. */
  reply(reply: WireReply, bytes: number): void {
    if (!this.#events.isEmpty) this.#encode();
    this.#replies.push(reply);
    this.#repliesBytes += bytes;
  }

  /** @param moreOfRevision true if the last transaction continues in the next call for this watch. */
  events(watchId: number, events: readonly WireEvent[], moreOfRevision: boolean): void {
    if (this.#replies.length > 0) this.#encode();
    this.#events.add(watchId, events, moreOfRevision);
  }

  frame(frame: PackedFrame): void {
    this.#encode();
    this.#add(frame);
  }

  take(): { readonly frames: readonly Buffer[]; readonly bytes: number } {
    this.#encode();
    const taken = { frames: this.#frames, bytes: this.#framesBytes };
    this.#frames = [];
    this.#framesBytes = 0;
    return taken;
  }

  clear(): void {
    this.#replies = [];
    this.#repliesBytes = 0;
    this.#events.take();
    this.#frames = [];
    this.#framesBytes = 0;
  }

  /** Encodes the pending replies or events. Only one of the two kinds is pending at a time. */
  #encode(): void {
    if (!this.#events.isEmpty) for (const frame of this.#events.take()) this.#add(frame);
    if (this.#replies.length === 0) return;
    const replies = this.#replies;
    this.#replies = [];
    this.#repliesBytes = 0;
    for (const frame of encodeReplies(replies, this.#frameBytesMax)) this.#add(frame);
  }

  /** Joins the header and the payload into one buffer. `ws` would write them separately. */
  #add(frame: PackedFrame): void {
    this.#frames.push(withHead(frame, false));
    this.#framesBytes += frame.length;
  }
}
