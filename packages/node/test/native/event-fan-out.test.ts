// `EventFanOut` packs the events for one connection's watches into frames, and `Outbox` orders those frames among the
// replies.
import {
  WireEvent,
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
// These say whether more events of the same revision follow.
const REVISION_ENDS = false;
const REVISION_CONTINUES = true;

function event(modRevision: number, valueBytes = 1): WireEvent {
  const [key, value] = [Buffer.from("k"), Buffer.alloc(valueBytes)];
  return new WireEvent({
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

/** The revisions of each watch's events, in order, by watch id. */
type RevisionsByWatch = Record<number, number[]>;

function record(
  revisions: RevisionsByWatch,
  watchId: number,
  events: readonly { modRevision: number }[],
): void {
  (revisions[watchId] ??= []).push(...events.map(({ modRevision }) => modRevision));
}

/** Gives six watches random runs of the same six events, each in ascending order, and returns what each got. */
function addRandomRuns(fanOut: EventFanOut, below: (limit: number) => number): RevisionsByWatch {
  const events = Array.from({ length: 6 }, (_, at) => event(at + 1, 1 + below(300)));
  const added: RevisionsByWatch = {};
  for (let step = 0; step < 40; step += 1) {
    const watchId = 1 + below(6);
    const lastRevision = added[watchId]?.at(-1) ?? 0;
    const [skipped, length] = [below(2), 1 + below(3)];
    const run = events.filter(({ event }) => event.modRevision > lastRevision + skipped).slice(0, length);
    if (run.length === 0) continue;
    fanOut.add(watchId, run, REVISION_ENDS);
    record(
      added,
      watchId,
      run.map(({ event }) => event),
    );
  }
  return added;
}

describe("EventFanOut (F6)", () => {
  it("shares one frame among the watches that get identical events", () => {
    const fanOut = new EventFanOut(FRAME_BYTES);
    const [a, b] = [event(1), event(2)];
    for (const watchId of [1, 2, 3]) fanOut.add(watchId, [a, b], REVISION_ENDS);
    fanOut.add(4, [a], REVISION_ENDS);
    fanOut.add(5, [a], REVISION_ENDS);
    fanOut.add(6, [a], REVISION_CONTINUES);
    expect(decoded(fanOut.take()).map(({ watchIds, revision }) => ({ watchIds, revision }))).to.deep.equal([
      { watchIds: [1, 2, 3], revision: 2 },
      { watchIds: [4, 5], revision: 1 },
      { watchIds: [6], revision: 1 },
    ]);
    expect(fanOut.isEmpty).to.equal(true);
    expect(fanOut.bytes).to.equal(0);
  });

  it("shares no frame between watches whose events only begin alike", () => {
    const fanOut = new EventFanOut(FRAME_BYTES);
    const first = event(1);
    fanOut.add(1, [first, event(2)], REVISION_ENDS);
    fanOut.add(2, [first, event(3)], REVISION_ENDS);
    expect(decoded(fanOut.take()).map(({ revision }) => revision)).to.deep.equal([2, 3]);
  });

  it("keeps nothing for a watch without events", () => {
    const fanOut = new EventFanOut(FRAME_BYTES);
    fanOut.add(1, [], REVISION_ENDS);
    expect(fanOut.isEmpty).to.equal(true);
  });

  it("keeps within the frame limit, however many watches share an event (C7)", () => {
    const fanOut = new EventFanOut(FRAME_BYTES);
    const large = event(1, 500);
    for (let watchId = 1; watchId <= 300; watchId += 1)
      fanOut.add(watchId * 1_000_000, [large], REVISION_ENDS);
    const frames = fanOut.take();
    for (const frame of frames) expect(frame.length).to.be.at.most(FRAME_BYTES);
    expect(frames.length).to.be.below(10);
    expect(decoded(frames).flatMap(({ watchIds }) => watchIds)).to.have.length(300);
    expect(eventsFrameBytes(1, 0)).to.be.below(FRAME_BYTES);
  });

  it("keeps each watch's events in order, with random overlaps between the watches", () => {
    const { below, replay } = seededRandom();
    const fanOut = new EventFanOut(FRAME_BYTES);
    for (let round = 0; round < 200; round += 1) {
      const added = addRandomRuns(fanOut, below);
      const received: RevisionsByWatch = {};
      for (const { watchIds, events } of decoded(fanOut.take()))
        for (const watchId of watchIds) record(received, watchId, events);
      expect(received, `${replay} round ${round}`).to.deep.equal(added);
    }
  });
});

describe("Outbox, with events (F6)", () => {
  /** Takes the frames without their WebSocket headers, which have two bytes at this size. */
  const takePayloads = (outbox: Outbox): Buffer[] => outbox.take().frames.map((frame) => frame.subarray(2));

  it("flushes events before a later progress mark, which promises that no older event follows", () => {
    const outbox = new Outbox(FRAME_BYTES);
    outbox.events(1, [event(7)], REVISION_ENDS);
    outbox.events(2, [event(8)], REVISION_ENDS);
    outbox.frame(encodeWatchProgress(1, 8));
    const frames = decoded(takePayloads(outbox));
    expect(frames.map(({ events, revision }) => ({ events: events.length, revision }))).to.deep.equal([
      { events: 1, revision: 7 },
      { events: 1, revision: 8 },
      { events: 0, revision: 8 },
    ]);
  });

  it("keeps events in order with the replies to cancellations before and after them", () => {
    const outbox = new Outbox(FRAME_BYTES);
    outbox.reply(watchCancelReply(1), 0);
    outbox.events(2, [event(1)], REVISION_ENDS);
    outbox.events(3, [event(1)], REVISION_ENDS);
    outbox.reply(watchCancelReply(2), 0);
    expect(outbox.isEmpty).to.equal(false);
    const frames = takePayloads(outbox).map((payload) => decodeNodeFrame(payload));
    expect(frames.map(({ kind }) => kind)).to.deep.equal(["replies", "events", "events", "replies"]);
    expect(frames[3]).to.have.nested.property("replies[0].op", Op.watchCancel);
    expect(outbox.isEmpty).to.equal(true);
  });
});
