import {
  WireEvent,
  ProtocolError,
  decodeNodeFrame,
  encodeWatchEnd,
  encodeWatchEvents,
  encodeWatchProgress,
} from "@raftkv/protocol";
import type { NodeFrame, WatchEvent } from "@raftkv/protocol";
import { expect } from "chai";
import { Packr } from "msgpackr";

const packr = new Packr({ useRecords: false });
const key = Buffer.from("k");

function put(modRevision: number, valueBytes = 1): WatchEvent {
  const value = Buffer.alloc(valueBytes, 118);
  return { kind: "put", key, value, createRevision: 1, modRevision, version: 1, lease: 0, previous: null };
}

function encoded(events: readonly WatchEvent[]): WireEvent[] {
  return events.map((event) => new WireEvent(event));
}

function eventFrames(frames: readonly Buffer[]): Extract<NodeFrame, { kind: "events" }>[] {
  return frames.map((bytes) => {
    const frame = decodeNodeFrame(bytes);
    return frame.kind === "events" ? frame : expect.fail("this is no frame of events");
  });
}

describe("watch frames (F6)", () => {
  it("events, progress marks and the end of a watch survive encoding and decoding", () => {
    const previous = { key, value: key, createRevision: 1, modRevision: 2, version: 2, lease: 3 };
    const events: WatchEvent[] = [
      { ...put(2 ** 40), previous },
      { kind: "delete", key, modRevision: 2 ** 40 + 1, previous },
      { kind: "delete", key, modRevision: 2 ** 40 + 1, previous: null },
    ];
    expect(eventFrames(encodeWatchEvents([7], encoded(events), 1000))).to.deep.equal([
      { kind: "events", watchIds: [7], revision: 2 ** 40 + 1, events, moreOfRevision: false },
    ]);
    expect(decodeNodeFrame(encodeWatchProgress(7, 12))).to.deep.equal({
      kind: "events",
      watchIds: [7],
      revision: 12,
      events: [],
      moreOfRevision: false,
    });
    const end = encodeWatchEnd(7, { code: "COMPACTED", message: "gone", retryable: false }, { floor: 12 });
    expect(decodeNodeFrame(end)).to.have.property("kind", "watchEnd");
    expect(decodeNodeFrame(end)).to.deep.include({ watchId: 7 });
    expect(decodeNodeFrame(end)).to.have.property("refusal").that.includes({ code: "COMPACTED", floor: 12 });
  });

  it("are the bytes that docs/internals/protocol.md shows", () => {
    const [frame] = encodeWatchEvents([1], encoded([put(7)]), 1000);
    expect(frame?.toString("hex")).to.equal("95030107919801c4016bc4017601070100c000");
    expect(encodeWatchProgress(1, 9).toString("hex")).to.equal("950301099001");
  });

  it("carry the ids of all watches that share the events", () => {
    const frames = encodeWatchEvents([1, 300, 70_000], encoded([put(7)]), 1000);
    expect(frames[0]?.toString("hex")).to.equal("95039301cd012cce0001117007919801c4016bc4017601070100c000");
    expect(eventFrames(frames)[0]?.watchIds).to.deep.equal([1, 300, 70_000]);
    const withPrevious = encoded([
      {
        ...put(8),
        previous: { key, value: Buffer.from("v"), createRevision: 1, modRevision: 7, version: 1, lease: 0 },
      },
    ]);
    const many = Array.from({ length: 70_000 }, (_, at) => at + 1);
    expect(eventFrames(encodeWatchEvents(many, withPrevious, 2 ** 20))[0]?.watchIds).to.deep.equal(many);
  });

  it("are split at frameBytes, with moreOfRevision set if a revision continues in the next frame (C7)", () => {
    const events = [put(5, 300), put(6, 300), put(6, 300), put(6, 300), put(7, 300)];
    const frames = encodeWatchEvents([1], encoded(events), 850);
    for (const frame of frames) expect(frame.length).to.be.lessThanOrEqual(850);
    const decoded = eventFrames(frames);
    expect(decoded.map((frame) => [frame.revision, frame.events.length, frame.moreOfRevision])).to.deep.equal(
      [
        [6, 2, true],
        [6, 2, false],
        [7, 1, false],
      ],
    );
    expect(decoded.flatMap((frame) => frame.events)).to.deep.equal(events);
  });

  it("give an event that exceeds frameBytes a frame of its own", () => {
    const frames = encodeWatchEvents([1], encoded([put(5, 10), put(5, 5000), put(6, 10)]), 1000);
    expect(eventFrames(frames).map((frame) => [frame.events.length, frame.moreOfRevision])).to.deep.equal([
      [1, true],
      [1, false],
      [1, false],
    ]);
  });

  describe("a malformed frame throws a ProtocolError, which closes the connection (C6)", () => {
    // A frame is [3, watchIds, revision, events, flags] or [4, watchId, refusal]. This event is a deletion.
    const event = [2, key, 5, null];
    const cases: Record<string, unknown> = {
      "a field too few": [3, 1, 5, [event]],
      "events that are no array": [3, 1, 5, 5, 0],
      "an event of a kind 3": [3, 1, 5, [[3, key, 5, null]], 0],
      "a put's event cut short": [3, 1, 5, [[1, key, key, 5, 5, 1, 0]], 0],
      "a revision that is not the last": [3, 1, 6, [event], 0],
      "events out of order": [3, 1, 5, [[2, key, 6, null], event], 0],
      "no events, and no progress mark": [3, 1, 5, [], 0],
      "a progress mark with events": [3, 1, 5, [event], 1],
      "no watch": [3, [], 5, [event], 0],
      "a watch that is no number": [3, [1, "2"], 5, [event], 0],
      "flags of 3": [3, 1, 5, [event], 3],
      "a previous value that is a number": [3, 1, 5, [[2, key, 5, 7]], 0],
      "an end without a reason": [4, 1],
      "an end of an unknown code": [4, 1, [99, true, "m", null, null, null, null]],
      "an end cut short": [4, 1, [12, true, "m", null, null, null]],
    };
    for (const [what, frame] of Object.entries(cases)) {
      it(what, () => {
        expect(() => decodeNodeFrame(packr.pack(frame))).to.throw(ProtocolError);
      });
    }
  });
});
