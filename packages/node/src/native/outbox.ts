import { encodeReplies, withHead } from "@raftkv/protocol";
import type { EncodedEvent, PackedFrame, WireReply } from "@raftkv/protocol";
import { EventFanOut } from "./event-fan-out.js";

/**
 * Collects what leaves for one client at the end of a turn, in its order: replies in as few frames as they fit into, and events once
 * for all watches that get the same.
 */
export class Outbox {
  readonly #frameBytes: number;
  #replies: WireReply[] = [];
  #repliesBytes = 0;
  readonly #events: EventFanOut;
  #frames: Buffer[] = [];
  #framesBytes = 0;

  /** @param frameBytes of one frame, at most, if it can be cut. */
  constructor(frameBytes: number) {
    this.#frameBytes = frameBytes;
    this.#events = new EventFanOut(frameBytes);
  }

  /** The client speaks VERSION_OF_SHARED_EVENTS. */
  shareEvents(): void {
    this.#events.isShared = true;
  }

  get isEmpty(): boolean {
    return this.#replies.length === 0 && this.#events.isEmpty && this.#frames.length === 0;
  }

  /** The approximate size of all that waits here. */
  get bytes(): number {
    return this.#repliesBytes + this.#events.bytes + this.#framesBytes;
  }

  /** @param bytes of keys and values in it, about. */
  reply(reply: WireReply, bytes: number): void {
    if (!this.#events.isEmpty) this.#encode();
    this.#replies.push(reply);
    this.#repliesBytes += bytes;
  }

  /** @param moreOfRevision the last transaction goes on in the next call for this watch. */
  events(watchId: number, events: readonly EncodedEvent[], moreOfRevision: boolean): void {
    if (this.#replies.length > 0) this.#encode();
    this.#events.add(watchId, events, moreOfRevision);
  }

  frame(frame: PackedFrame): void {
    this.#encode();
    this.#add(frame);
  }

  /** All of it, each frame with its head in front; empty then. */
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

  /** There are either replies or events. */
  #encode(): void {
    if (!this.#events.isEmpty) for (const frame of this.#events.take()) this.#add(frame);
    if (this.#replies.length === 0) return;
    const replies = this.#replies;
    this.#replies = [];
    this.#repliesBytes = 0;
    for (const frame of encodeReplies(replies, this.#frameBytes)) this.#add(frame);
  }

  /** Head and frame in one piece; `ws` would write them as two. */
  #add(frame: PackedFrame): void {
    this.#frames.push(withHead(frame, false));
    this.#framesBytes += frame.length;
  }
}
