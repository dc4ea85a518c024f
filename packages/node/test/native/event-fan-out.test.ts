// `EventFanOut` packs the events for one connection's watches into frames, and `Outbox` orders those frames among the
// replies. The last argument of `add` and `events` says whether more events of the same revision follow.
import {
  EncodedEvent,
  Op,
  decodeNodeFrame,
  encodeWatchProgress,
  eventsFrameBytes,
  watchCancelReply,
} from "@raftkv/protocol";
import type { NodeFrame } from "@raftkv/protocol";
import { expect } from "chai";
import { Outbox } from "../../dist/native/outbox.js";
import { EventFanOut } from "../../dist/native/event-fan-out.js";
import { seededRandom } from "../support/random.js";

const FRAME_BYTES = 1_000;

function event(modRevision: number, valueBytes = 1): EncodedEvent {
  const [key, value] = [Buffer.from("k"), Buffer.alloc(valueBytes)];
  return new EncodedEvent({
    kind: "put",
    key,
    value,
    createRevision: 1,
    modRevision,
    version: 1,
    lease: 0,
    previous: null,
  });
}

type EventsFrame = Extract<NodeFrame, { kind: "events" }>;

function decoded(frames: readonly Buffer[]): EventsFrame[] {
  return frames.map((bytes) => {
    const frame = decodeNodeFrame(bytes);
    return frame.kind === "events" ? frame : expect.fail(`a frame of ${frame.kind}`);
  });
}

describe("EventFanOut (F6)", () => {
  let fanOut: EventFanOut;
  beforeEach(() => {
    fanOut = new EventFanOut(FRAME_BYTES);
    fanOut.isShared = true;
  });

  it("shares one frame among the watches that get identical events", () => {
    const [a, b] = [event(1), event(2)];
    for (const watchId of [1, 2, 3]) fanOut.add(watchId, [a, b], false);
    fanOut.add(4, [a], false);
    fanOut.add(5, [a], false);
    fanOut.add(6, [a], true);
    expect(decoded(fanOut.take()).map((frame) => [frame.watchIds, frame.revision])).to.deep.equal([
      [[1, 2, 3], 2],
      [[4, 5], 1],
      [[6], 1],
    ]);
    expect(fanOut.isEmpty).to.equal(true);
    expect(fanOut.bytes).to.equal(0);
  });

  it("sends a frame per watch to a client of protocol version 1, which cannot read shared frames", () => {
    fanOut.isShared = false;
    const a = event(1);
    fanOut.add(1, [a], false);
    fanOut.add(2, [a], false);
    expect(decoded(fanOut.take()).map(({ watchIds }) => watchIds)).to.deep.equal([[1], [2]]);
  });

  it("keeps within the frame limit, however many watches share an event (C7)", () => {
    const large = event(1, 500);
    for (let watchId = 1; watchId <= 300; watchId += 1) fanOut.add(watchId * 1_000_000, [large], false);
    const frames = fanOut.take();
    for (const frame of frames) expect(frame.length).to.be.at.most(FRAME_BYTES);
    expect(frames.length).to.be.below(10);
    expect(decoded(frames).flatMap(({ watchIds }) => watchIds)).to.have.length(300);
    expect(eventsFrameBytes(1, 0)).to.be.below(FRAME_BYTES);
  });

  it("keeps each watch's events in order, with random overlaps between the watches", () => {
    const { below, replay } = seededRandom();
    for (let round = 0; round < 200; round += 1) {
      const events = Array.from({ length: 6 }, (_, at) => event(at + 1, 1 + below(300)));
      const next = new Map<number, number>();
      const wanted = new Map<number, number[]>();
      for (let step = 0; step < 40; step += 1) {
        const watchId = 1 + below(6);
        const from = (next.get(watchId) ?? 0) + below(2);
        const piece = events.slice(from, from + 1 + below(3));
        if (piece.length === 0) continue;
        next.set(watchId, from + piece.length);
        fanOut.add(watchId, piece, false);
        wanted.set(watchId, [...(wanted.get(watchId) ?? []), ...piece.map(({ modRevision }) => modRevision)]);
      }
      const got = new Map<number, number[]>();
      for (const { watchIds, events: came } of decoded(fanOut.take()))
        for (const watchId of watchIds)
          got.set(watchId, [...(got.get(watchId) ?? []), ...came.map(({ modRevision }) => modRevision)]);
      expect(Object.fromEntries(got), `${replay} round ${round}`).to.deep.equal(Object.fromEntries(wanted));
    }
  });

  it("is flushed before a later progress mark, which promises that no older event follows", () => {
    const outbox = new Outbox(FRAME_BYTES);
    outbox.shareEvents();
    outbox.events(1, [event(7)], false);
    outbox.events(2, [event(8)], false);
    outbox.frame(encodeWatchProgress(1, 8));
    // The outbox's frames begin with a WebSocket header, which has two bytes at this size.
    const revisions = decoded(outbox.take().frames.map((frame) => frame.subarray(2)));
    expect(revisions.map(({ events, revision }) => [events.length, revision])).to.deep.equal([
      [1, 7],
      [1, 8],
      [0, 8],
    ]);
  });

  it("keeps events in order with the replies to cancellations before and after them", () => {
    const outbox = new Outbox(FRAME_BYTES);
    outbox.shareEvents();
    outbox.reply(watchCancelReply(1), 0);
    outbox.events(2, [event(1)], false);
    outbox.events(3, [event(1)], false);
    outbox.reply(watchCancelReply(2), 0);
    expect(outbox.isEmpty).to.equal(false);
    const { frames } = outbox.take();
    const kinds = frames.map((frame) => decodeNodeFrame(frame.subarray(2)));
    expect(kinds.map(({ kind }) => kind)).to.deep.equal(["replies", "events", "events", "replies"]);
    expect(kinds[3]).to.have.nested.property("replies[0].op", Op.watchCancel);
    expect(outbox.isEmpty).to.equal(true);
  });
});
